package propose

import (
	"sync"

	"holdfast/cluster/internal/transport"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// control is an entry without requests: a registration, a departure, or the end of formation.
type control struct {
	encode func(at fsm.Millis) []byte
	done   chan<- error // has room for the one outcome
	shares bool         // it changes neither the clock nor the version, so others need not wait for its outcome
}

// ProposeAndWait commits an entry without requests. It returns when the entry has been applied here, when it turns out that this
// node does not lead, or when the node closes.
func (p *Proposer) ProposeAndWait(encode func(at fsm.Millis) []byte) error {
	return p.proposeControl(encode, false)
}

func (p *Proposer) proposeControl(encode func(at fsm.Millis) []byte, shares bool) error {
	done := make(chan error, 1)
	p.mu.Lock()
	p.control = append(p.control, control{encode, done, shares})
	p.mu.Unlock()
	p.wake.Send()
	select {
	case err := <-done:
		return err
	case <-p.Ctx.Done():
		return outbox.ErrClosed
	}
}

// Register enters an incarnation of a node or an agent in place of another.
func (p *Proposer) Register(name string, nonce, replaces uint64) error {
	return p.proposeControl(func(at fsm.Millis) []byte { return fsm.AppendRegistration(nil, at, name, nonce, replaces) }, true)
}

// Depart removes the registration of a node or an agent, and with it the replies to its last requests.
func (p *Proposer) Depart(name string) error {
	return p.proposeControl(func(at fsm.Millis) []byte { return fsm.AppendDeparture(nil, at, name) }, true)
}

func (p *Proposer) hasControl() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.control) > 0
}

// takeControls returns the next control entry, with those behind it that may share its round trip.
func (p *Proposer) takeControls() []control {
	p.mu.Lock()
	defer p.mu.Unlock()
	count := min(len(p.control), 1)
	for count < min(len(p.control), transport.MaxAppendEntries) && p.control[0].shares && p.control[count].shares {
		count++
	}
	taken := p.control[:count]
	p.control = p.control[count:]
	return taken
}

// commitControls uses a goroutine for each entry, because raft gives one fsync to all that are waiting for it.
func (p *Proposer) commitControls(controls []control) {
	at := p.Clocks.Now()
	var committing sync.WaitGroup
	for _, c := range controls {
		committing.Go(func() {
			_, _, err := p.Commit(c.encode(at), 0)
			c.done <- err
		})
	}
	committing.Wait()
}
