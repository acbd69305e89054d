package cluster

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// maxForwarded bounds the batches of other nodes and of agents that wait at the leader. Each has at most outbox.MaxOverlap in flight.
const maxForwarded = 256 * outbox.MaxOverlap

// proposer packs all requests that wait at the leader, its own and those of other nodes, into one
// log entry at a time (group commit). Requests that arrive while an entry is on its way go into the
// next one. So the load sets the size of an entry, and an idle cluster commits a single command at
// once. Between nearby nodes, one entry in flight measured faster than two or four: more entries are smaller, and each
// costs every node an fsync. Between distant ones, several overlap: see flight.
type proposer struct {
	n     *Node
	wake  signal
	ended chan struct{} // closed when run has returned

	mu        sync.Mutex
	forwarded []forwarded
	control   []control
	reap      bool // an entry is wanted even without requests: see wantReap

	// Used only by run.
	flights []*flight // the oldest first
	delay   outbox.Delay
	memory  []byte          // reused for this node's requests in each entry
	turn    bool            // the last entry was one without requests: next come the requests that wait
	others  bool            // the last entry had no room for those of other nodes: they come next
	passed  map[uint64]bool // incarnations whose requests were all deferred in their last entry: they come first in the next one

	reads atomic.Pointer[[]*fsm.GroupReads] // of other nodes, for the flights
}

// forwarded is a batch of another node.
type forwarded struct {
	section    fsm.Section
	reads      []*fsm.GroupReads // between the writes of the section
	replyBytes int               // expected
	answer     func(answer outbox.Answer, err error)
}

// control is an entry without requests: a registration, a departure, or the end of formation.
type control struct {
	encode func(at fsm.Millis) []byte
	done   func(err error)
}

func newProposer(n *Node) *proposer {
	return &proposer{n: n, wake: newSignal(), ended: make(chan struct{})}
}

// forward takes a batch of another node. Its answer is called once.
func (p *proposer) forward(f forwarded) {
	p.mu.Lock()
	full := len(p.forwarded) >= maxForwarded
	if !full && p.n.leader.isSelf() {
		p.forwarded = append(p.forwarded, f)
		p.mu.Unlock()
		p.wake.send()
		return
	}
	p.mu.Unlock()
	f.answer(outbox.Answer{}, errNotLeader)
}

// propose takes an entry without requests. done is called once, from another goroutine: when the
// entry has been applied here, or when it turns out that this node does not lead.
func (p *proposer) propose(encode func(at fsm.Millis) []byte, done func(error)) {
	p.mu.Lock()
	p.control = append(p.control, control{encode, done})
	p.mu.Unlock()
	p.wake.send()
}

// proposeAndWait is propose for a goroutine that may wait. It returns when the entry has been
// applied, or when the node closes.
func (p *proposer) proposeAndWait(encode func(at fsm.Millis) []byte) error {
	done := make(chan error, 1)
	p.propose(encode, func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-p.n.closing:
		return ErrClosed
	}
}

// depart removes the registration of a node or an agent, and with it the replies to its last requests.
func (p *proposer) depart(name string) error {
	return p.proposeAndWait(func(at fsm.Millis) []byte { return fsm.AppendDeparture(nil, at, name) })
}

// wantReap asks for an entry even if no request waits. Applying its timestamp removes expired keys.
func (p *proposer) wantReap() {
	p.mu.Lock()
	p.reap = true
	p.mu.Unlock()
	p.wake.send()
}

// run proposes until the node closes.
func (p *proposer) run() {
	defer close(p.ended)
	for {
		select {
		case <-p.wake:
		case <-p.nextLanding():
			p.land(len(p.flights) - 1)
		case <-p.n.closing:
			p.land(0)
			p.refuse(errNotLeader)
			return
		}
		for !p.n.isClosing() && p.n.leader.isSelf() && p.proposeNext() {
		}
		if !p.n.leader.isSelf() {
			p.refuse(errNotLeader)
		}
	}
}

// refuse returns what waits here to its senders.
func (p *proposer) refuse(why error) {
	p.mu.Lock()
	batches, controls := p.forwarded, p.control
	p.forwarded, p.control, p.reap = nil, nil, false
	p.mu.Unlock()
	for _, f := range batches {
		f.answer(outbox.Answer{}, why)
	}
	for _, c := range controls {
		c.done(why)
	}
}

// proposeNext proposes one entry and waits until another may follow. It returns false if there is nothing to propose.
func (p *proposer) proposeNext() bool {
	if p.n.logHealth.IsFull() || p.n.diskMonitor.noMajorityHasRoom.Load() {
		return false // another node is to lead, or writes are refused: see diskMonitor
	}
	if !p.n.clocks.known() {
		return false // nobody can say what time it is: see clocks
	}
	if !p.turn || !p.n.formed() || p.waiting(1) == 0 {
		if c, ok := p.takeControl(); ok {
			p.turn = true
			p.land(0)
			_, _, err := p.commit(c.encode(p.n.now()), 0)
			c.done(err)
			return true
		}
	}
	p.turn = false
	if !p.n.formed() {
		return false // clients have to wait until the cluster is complete
	}

	if !p.knowsVersion() {
		return true // leadership was lost, or is being handed over
	}
	if p.n.overlap() == 1 {
		p.delay.Wait(p.waiting, p.wake)
	}
	if len(p.passed) > 0 {
		time.Sleep(2 * time.Millisecond) // what was deferred comes again
	}
	own, others, reap := p.takeRequests()
	if own.ID == 0 && len(others) == 0 && !reap {
		return p.hasControl() // delay.Wait may have taken its signal
	}
	p.n.agentUse.wrote(others)
	batches := others
	if own.ID != 0 {
		batches = append(batches, forwarded{section: own.Section, replyBytes: own.ReplyBytes, answer: func(_ outbox.Answer, err error) {
			if err != nil {
				p.n.outbox.Resend(own.ID)
			} // otherwise the outbox took the replies when they were applied
		}})
	}
	slices.SortStableFunc(batches, func(a, b forwarded) int { return p.turnOf(a) - p.turnOf(b) })
	p.passed = nil
	p.launch(batches, own.Groups()+len(others))
	return true
}

// knowsVersion waits until this leader can tell version 1 from version 2: an entry of an earlier term that it has not
// applied yet may decide that. From version 3 on, the state overrides the stamp of a leader that is behind.
func (p *proposer) knowsVersion() bool {
	r := p.n.raft()
	term := r.CurrentTerm()
	if p.n.reachedVersion() >= fsm.Version2 || p.n.appliedTerm.Load() == term {
		return true
	}
	done := make(chan error, 1)
	p.n.afterBarrier(r, term, func(err error) { done <- err })
	select {
	case err := <-done:
		if err == nil {
			return true
		}
		_, changed := p.n.leader.current()
		p.n.leader.waitChange(p.n.ctx, changed, 5*time.Millisecond)
	case <-p.n.closing:
	}
	return false
}

// turnOf returns 0 for a batch that has to be before others in the next entry, and 1 for others.
func (p *proposer) turnOf(f forwarded) int {
	if p.passed[f.section.Incarnation] {
		return 0
	}
	return 1
}

func (p *proposer) noteTurn(f forwarded, fates fsm.Fates) {
	if fates.At(0) != fsm.FateDeferred {
		return
	}
	if p.passed == nil {
		p.passed = map[uint64]bool{}
	}
	p.passed[f.section.Incarnation] = true
}

// encodeEntry returns an entry with these requests, and how many they are.
func (p *proposer) encodeEntry(batches []forwarded) (entry []byte, count int) {
	sections := append(make([]fsm.Section, 0, 1+len(batches)), fsm.Marks(p.n.version())...)
	for _, f := range batches {
		sections = append(sections, f.section)
	}
	size := 64
	for _, s := range sections {
		size += len(s.Requests) + 64
		count += s.Count
	}
	return fsm.AppendEntry(make([]byte, 0, size), p.n.now(), rand.Uint64(), sections), count
}

// waiting returns how many groups and batches wait: see outbox.Delay.wait.
func (p *proposer) waiting(count int) int {
	p.mu.Lock()
	batches := len(p.forwarded)
	p.mu.Unlock()
	return batches + p.n.outbox.WakeAt(count-batches)
}

func (p *proposer) hasControl() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.control) > 0
}

func (p *proposer) takeControl() (c control, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.control) == 0 {
		return c, false
	}
	c = p.control[0]
	p.control = p.control[1:]
	return c, true
}

// maxRequestsBytes is how long the requests in an entry may be together. The log would write an entry that is too long, but
// could not read it any more.
const maxRequestsBytes = storage.MaxEntryBytes - 1<<20

// takeRequests returns the requests for the next entry. It also returns whether an entry is wanted even without any. What was
// deferred comes without that of other nodes, if possible, because it may be their requests that take long.
func (p *proposer) takeRequests() (own outbox.Batch, others []forwarded, reap bool) {
	mine := p.passed[p.n.outbox.Incarnation()]
	if !p.others && (mine || len(p.passed) == 0) {
		own = p.n.outbox.Take(p.n.config.MaxEntryBytes, &p.memory)
	}
	if mine && own.ID != 0 {
		return own, nil, false
	}
	room := p.n.config.MaxEntryBytes - outbox.EntryWeight(len(own.Requests), own.ReplyBytes)
	others, p.others, reap = p.takeForwarded(room, len(own.Requests))
	if own.ID == 0 && len(others) == 0 {
		own = p.n.outbox.Take(p.n.config.MaxEntryBytes, &p.memory)
	}
	return own, others, reap
}

// takeForwarded returns batches of other nodes: up to a weight of room, but at least one if the entry can hold it beside the
// present bytes.
func (p *proposer) takeForwarded(room, present int) (taken []forwarded, noRoom, reap bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for ; n < len(p.forwarded); n++ {
		bytes := len(p.forwarded[n].section.Requests)
		noRoom = present > 0 && present+bytes > maxRequestsBytes
		if noRoom {
			break
		}
		present += bytes
		room -= outbox.EntryWeight(bytes, p.forwarded[n].replyBytes)
		if room < 0 && n > 0 {
			break
		}
	}
	noRoom = noRoom && n == 0
	taken, reap = p.forwarded[:n:n], p.reap
	p.forwarded, p.reap = p.forwarded[n:], false
	return taken, noRoom, reap
}
