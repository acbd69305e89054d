// Package propose is the leader's half of a write: it packs batches into log entries, gives these to raft, and answers
// each batch.
//
// A write has three forms. A request is one command or transaction with its id. A batch has the requests that one node
// or agent sends together. An entry has the batches that the leader commits together.
package propose

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/clock"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// Proposer packs all requests that wait at the leader, its own and those of other nodes, into one
// log entry at a time (group commit). Requests that arrive while an entry is on its way go into the
// next one. So the load sets the size of an entry, and an idle cluster commits a single command at
// once. Package overlap decides whether several entries are in flight: they are smaller then, and each costs every node an fsync.
type Proposer struct {
	Deps
	reaper *reaper

	wake          base.Signal
	ended         chan struct{}            // closed when run has returned
	onBatch       func(incarnation uint64) // never nil; does not change after Start
	refusal       atomic.Pointer[error]    // see Refusal
	proposedBytes atomic.Int64
	commits       status.Recorder

	mu      sync.Mutex
	batches []batch   // submitted, and in no entry yet; at most maxBatches
	control []control // in the order of their arrival
	reap    bool      // an entry is wanted even without requests: see WantReap

	// Used only by run.
	inFlight []*entry // given to raft and not answered, in the order of the log
	spacer   overlap.Spacer
	spaced   *time.Timer // ends the wait for spacer
	delay    outbox.Delay
	memory   []byte // reused for this node's requests in each entry

	// So that nobody starves, whoever was left out of the last entry comes first in the next. Only run uses these.
	lastWasControl bool            // the last entry had no requests
	othersLeftOut  bool            // this node's own batch has left no room for any submitted one
	deferred       map[uint64]bool // the incarnations whose whole batch the keyspace has deferred

	reads atomic.Pointer[[]*fsm.GroupReads] // those of all submitted batches in inFlight
}

// Deps is what a Proposer is given.
type Deps struct {
	*base.Env
	Dir      *datadir.Dir
	Bus      *bus.Bus
	Group    *consensus.Group
	Leader   *route.Leader
	Distance *route.Distance
	Replica  *replica.Replica
	Versions *version.Tracker
	Clocks   *clock.Clock
	Machine  *fsm.Machine
	Outbox   *outbox.Outbox

	// Settings, which cluster.Config describes.
	MaxEntryBytes int
}

// New returns a Proposer, and registers its messages with the bus.
func New(deps Deps) *Proposer {
	p := &Proposer{Deps: deps, wake: base.NewSignal(), ended: make(chan struct{}), onBatch: func(uint64) {}}
	p.reaper = &reaper{Deps: &p.Deps, wake: base.NewSignal(), wantReap: p.WantReap}
	p.Clocks.OnKnown(p.Notify)
	p.Clocks.AfterRound(p.reaper.schedule) // a clock may have been moved
	p.Leader.OnChange(p.reaper.schedule)
	p.Bus.RegisterAsync(rpc.Propose, p.handlePropose)
	return p
}

// Start begins to propose whenever this node leads.
func (p *Proposer) Start() {
	go p.run()
	go p.reaper.run()
}

// Done is closed when the node closes and no entry is in flight any more.
func (p *Proposer) Done() <-chan struct{} { return p.ended }

// Notify makes the proposer look for work. After a change of leader, package write calls it once the outbox is ready.
func (p *Proposer) Notify() { p.wake.Send() }

// NoteApplied is called after each entry, which may have set an earlier deadline.
func (p *Proposer) NoteApplied() { p.reaper.schedule() }

// WatchBatches has f called with the origin of each submitted batch that enters an entry. It must precede Start.
func (p *Proposer) WatchBatches(f func(incarnation uint64)) { p.onBatch = f }

// CommitTimes returns how long entries have taken from their proposal until they were applied.
func (p *Proposer) CommitTimes() status.Histogram { return p.commits.Histogram() }

// TakeProposedBytes returns the length of the entries since the last call.
func (p *Proposer) TakeProposedBytes() int64 { return p.proposedBytes.Swap(0) }

// WantReap asks for an entry even if no request waits. Applying its timestamp removes expired keys.
func (p *Proposer) WantReap() {
	p.mu.Lock()
	p.reap = true
	p.mu.Unlock()
	p.wake.Send()
}

// run proposes until the node closes.
func (p *Proposer) run() {
	defer close(p.ended)
	p.spaced = time.NewTimer(0)
	defer p.spaced.Stop()
	for {
		select {
		case <-p.wake:
		case <-p.spaced.C:
		case <-p.oldestApplied():
			p.awaitEntries(len(p.inFlight) - 1)
		case <-p.Ctx.Done():
			p.awaitEntries(0)
			p.refuse(base.ErrNotLeader)
			return
		}
		for !p.IsClosing() && p.Leader.IsSelf() && p.proposeNext() {
		}
		if !p.Leader.IsSelf() {
			p.refuse(base.ErrNotLeader)
		}
	}
}

// refuse returns what waits here to its senders.
func (p *Proposer) refuse(why error) {
	p.mu.Lock()
	batches, controls := p.batches, p.control
	p.batches, p.control, p.reap = nil, nil, false
	p.mu.Unlock()
	for _, b := range batches {
		b.answer(outbox.Answer{}, why)
	}
	for _, c := range controls {
		c.done <- why
	}
}

// proposeNext proposes one entry and waits until another may follow. It returns false if there is nothing to propose yet.
func (p *Proposer) proposeNext() bool {
	if p.Dir.Health.IsFull() || p.Refusal() != nil {
		return false // another node is to lead, or writes are refused: see package leadership
	}
	if !p.Clocks.Known() {
		return false // nobody can say what time it is
	}
	requestsFirst := p.lastWasControl && p.Replica.Formed() && p.waiting(1) > 0
	if !requestsFirst {
		if controls := p.takeControls(); len(controls) > 0 {
			p.lastWasControl = true
			p.awaitEntries(0)
			p.commitControls(controls)
			return true
		}
	}
	p.lastWasControl = false
	if !p.Replica.Formed() {
		return false // clients have to wait until the cluster is complete
	}

	if !p.knowsVersion() {
		return true // leadership was lost, or is being handed over
	}
	p.delay.WaitAtMost(p.Distance.Plan().Entries().Linger, p.waiting, p.wake)
	if wait := p.spacer.Wait(); wait > 0 && len(p.inFlight) > 0 {
		p.spaced.Reset(wait)
		return false
	}
	if len(p.deferred) > 0 {
		time.Sleep(2 * time.Millisecond) // what was deferred comes again
	}
	own, others, reap := p.takeRequests()
	if own.ID == 0 && len(others) == 0 && !reap {
		return p.hasControl() // the delay may have taken its signal
	}
	for _, b := range others {
		p.onBatch(b.Section.Incarnation)
	}
	batches := others
	if own.ID != 0 {
		batches = append(batches, p.ownBatch(own))
	}
	slices.SortStableFunc(batches, func(a, b batch) int { return p.turnOf(a) - p.turnOf(b) })
	p.deferred = nil
	p.proposeEntry(batches, own.Senders()+len(others))
	return true
}

// waiting returns how many groups and batches wait: see outbox.Delay.Wait.
func (p *Proposer) waiting(count int) int {
	p.mu.Lock()
	batches := len(p.batches)
	p.mu.Unlock()
	return batches + p.Outbox.WakeAt(count-batches)
}
