package propose

import (
	"sync"

	"holdfast/cluster/internal/transport"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// control is a queued control entry: a log entry without client requests, such as the registration or departure of a
// node or agent, or the end of bootstrap.
type control struct {
	encode     func(at fsm.Millis) []byte
	done       chan<- error // receives the result of the commit; buffered, so the send never blocks
	concurrent bool         // may commit together with other such entries, since it changes neither clock nor cluster version
}

// ProposeAndWait commits a control entry (one without client requests), which encode builds from the leader's time. It
// returns nil once this node has applied the entry, and an error if this node does not lead, refuses writes or closes.
func (p *Proposer) ProposeAndWait(encode func(at fsm.Millis) []byte) error {
	return p.proposeControl(encode, false)
}

func (p *Proposer) proposeControl(encode func(at fsm.Millis) []byte, concurrent bool) error {
	done := make(chan error, 1)
	p.mu.Lock()
	p.control = append(p.control, control{encode, done, concurrent})
	p.mu.Unlock()
	p.wake.Send()
	select {
	case err := <-done:
		return err
	case <-p.Ctx.Done():
		return outbox.ErrClosed
	}
}

// Register commits a new incarnation (run of a process) for the node or agent with the given name. It is a
// compare-and-set, which takes effect only if the incarnation registered at present equals the argument replaces. nonce
// lets the process recognize its own registration.
func (p *Proposer) Register(name string, nonce, replaces uint64) error {
	return p.proposeControl(func(at fsm.Millis) []byte { return fsm.AppendRegistration(nil, at, name, nonce, replaces) }, true)
}

// Depart removes the registration of a node or an agent from the state machine, and with it the saved replies to its
// last requests.
func (p *Proposer) Depart(name string) error {
	return p.proposeControl(func(at fsm.Millis) []byte { return fsm.AppendDeparture(nil, at, name) }, true)
}

func (p *Proposer) hasControl() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.control) > 0
}

// takeControls dequeues the next control entry. If that entry is marked concurrent, it also takes the concurrent
// entries directly behind it, as many as fit into one AppendEntries request.
func (p *Proposer) takeControls() []control {
	p.mu.Lock()
	defer p.mu.Unlock()
	count := min(len(p.control), 1)
	for count < min(len(p.control), transport.MaxAppendEntries) && p.control[0].concurrent && p.control[count].concurrent {
		count++
	}
	taken := p.control[:count]
	p.control = p.control[count:]
	return taken
}

// commitControls commits control entries and reports each result. It uses a goroutine per entry, because raft covers
// all entries that are waiting for it with one fsync.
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
