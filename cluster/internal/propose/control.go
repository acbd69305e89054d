package propose

import (
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// control is an entry without requests: a registration, a departure, or the end of formation.
type control struct {
	encode func(at fsm.Millis) []byte
	done   chan<- error // has room for the one outcome
}

// ProposeAndWait commits an entry without requests. It returns when the entry has been applied here, when it turns out that this
// node does not lead, or when the node closes.
func (p *Proposer) ProposeAndWait(encode func(at fsm.Millis) []byte) error {
	done := make(chan error, 1)
	p.mu.Lock()
	p.control = append(p.control, control{encode, done})
	p.mu.Unlock()
	p.wake.Send()
	select {
	case err := <-done:
		return err
	case <-p.Ctx.Done():
		return outbox.ErrClosed
	}
}

// Depart removes the registration of a node or an agent, and with it the replies to its last requests.
func (p *Proposer) Depart(name string) error {
	return p.ProposeAndWait(func(at fsm.Millis) []byte { return fsm.AppendDeparture(nil, at, name) })
}

func (p *Proposer) hasControl() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.control) > 0
}

func (p *Proposer) takeControl() (c control, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.control) == 0 {
		return c, false
	}
	c = p.control[0]
	p.control = p.control[1:]
	return c, true
}
