// Package propose is the leader's half of a write: it packs batches into log entries, hands these to raft, and answers
// each batch. Package write is the half at the client's node.
//
// On its way to the log, a write is wrapped in these forms:
//
//   - A request (fsm.Request) is one command or transaction. It gets an id, under which it is applied at most once.
//   - A group is the requests that one connection submits together. Only the sender's outbox knows where groups begin
//     and end.
//   - A batch (outbox.Batch) is the groups that one node or agent sends in one message. It is the unit that the leader
//     answers.
//   - A section (fsm.Section) is the part of a batch that enters the log: the encoded requests, with their sender's
//     incarnation (the id of this run of the process) and low-water mark (the sequence number up to which the sender
//     needs no more replies).
//   - An entry is a Raft log entry with one section per batch, the leader's time and a random seed.
//
// An agent's batch takes one more step. The node that receives it decodes the section into an fsm.AgentGroup (a whole
// batch, despite the name), checks the requests, and encodes them again as one or more batches. These keep the agent's
// ids and bypass the node's outbox: see package agents.
package propose

import (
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

// Proposer turns the requests that wait at the leader, its own and those of other nodes and agents, into log entries.
//
// Every entry costs each node an fsync, so an entry per request would limit throughput to the disk's fsync rate. The
// proposer uses group commit instead: requests that arrive while an entry is in flight go into the next one. The load
// thus sets the size of an entry, and an idle cluster commits a single command at once.
//
// One goroutine, run, waits briefly for the senders that were just answered (outbox.Delay), takes one batch from the
// leader's own outbox and the batches queued by Submit, and proposes them as one entry, in the order of rule 5. When
// the entry has been applied, it gives each batch its share of the results. Package overlap decides whether several
// smaller entries may be in flight. Control entries, such as registrations, hold no client requests and never overlap
// with entries that do. The proposer keeps these rules:
//
//  1. A batch gets its results only after this node has applied its entry. If the entry fails, the batch gets
//     base.ErrNotLeader, although it may still be applied. Its sender resends it, and the request ids keep it from
//     being applied twice.
//  2. The batches of one sender enter the log in the order of their submission. Otherwise the state machine would defer
//     requests that name a predecessor (outbox.Chain), which costs a round trip.
//  3. Nothing is proposed behind an entry that may be slow, such as one with a SORT, until it is applied. Otherwise one
//     client could queue many slow entries ahead of all others. Scripts count as quick unless some have just been slow,
//     because the state machine defers those that were proposed behind a slow one: see fsm.BehindScripts.
//  4. Every node must be able to read and apply an entry. Batches from other nodes are therefore validated, and batches
//     are never combined beyond maxRequestsBytes.
//  5. No sender starves, however distant it is. Submitted batches enter the log in the order of their arrival, beside one
//     batch of the leader's own, and control entries alternate with requests. Within an entry, the senders that have
//     recently filled one go last: see senderOrder. A batch that could overtake blocked clients waits here until those
//     are served: see holdBack.
//
// Rules 3 and 5 bound the wait of a sender's oldest request, which its outbox sends first. An attempt takes a round trip
// to the leader and, unless more than an entry's bytes are queued, at most two slow entries: the one in flight and its
// own. While n other senders have slow requests, at most n attempts end in a deferral because an entry is full, and none
// if the sender has had only quick requests and the others have filled an entry before. One more attempt is needed if the
// request was in a chain or behind slow scripts. A new leader knows no order, so the count begins again.
//
// In package cluster, TestCountersThroughLeaderChanges, TestSlowScriptsDoNotQueue and TestLongCommandsTogetherNoRace
// guard rules 1, 3 and 4, and TestSendersTakeTurns in test/sim guards the bound. See docs/internals/replication.md#writes.
type Proposer struct {
	Deps
	reaper *reaper

	wake          base.Signal
	ended         chan struct{}            // closed when the run goroutine has returned
	onBatch       func(incarnation uint64) // callback set by WatchBatches; never nil, and fixed after Start
	refusal       atomic.Pointer[error]    // why writes are refused, if they are: see SetRefusal
	proposedBytes atomic.Int64
	commits       status.Recorder

	mu        sync.Mutex
	batches   []pendingBatch // queue of submitted batches that are in no entry yet; at most maxBatches
	held      []pendingBatch // batches that wait until blocked clients are served: see holdBack
	control   []*control     // queue of control entries, in arrival order
	departure *control       // the latest departure entry in control, to which names can still be added; nil if there is none
	reap      bool           // whether an entry is wanted even without requests: see WantReap

	// Only the run goroutine uses the fields below.
	inFlight      []*inflightEntry // entries handed to raft and not answered yet, in log order
	spacer        overlap.Spacer
	spacerTimer   *time.Timer // fires when the minimum gap between overlapping entries has passed: see overlap.Spacer
	delay         outbox.Delay
	memory        []byte    // buffer that is reused for the leader's own requests in each entry
	slowScriptsAt time.Time // when slow scripts were last applied: see outbox.SlowScriptPeriod
	servingAt     time.Time // when an entry last left blocked clients unserved: see allowedInFlight

	// The fields below prevent starvation. Only the run goroutine uses them.
	lastWasControl bool // whether the last entry was a control entry
	othersLeftOut  bool // whether the leader's own batch left no room for any submitted batch
	order          senderOrder

	// reads holds the reads that followers of release 0.2.0 have sent beside the in-flight entries' writes. They are
	// not in the log.
	reads atomic.Pointer[[]*fsm.GroupReads]
}

// Deps holds the dependencies and settings of a Proposer.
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

	// MaxEntryBytes is the setting of the same name in cluster.Config.
	MaxEntryBytes int
}

// New returns a Proposer, and registers its RPC handler with the bus.
func New(deps Deps) *Proposer {
	p := &Proposer{Deps: deps, wake: base.NewSignal(), ended: make(chan struct{}), onBatch: func(uint64) {}}
	p.reaper = &reaper{Deps: &p.Deps, wake: base.NewSignal(), wantReap: p.WantReap, commit: p.ProposeAndWait}
	p.Clocks.OnKnown(p.Notify)
	// Reschedule the removal of expired keys after each comparison of the nodes' clocks, which may have moved the
	// cluster's time.
	p.Clocks.AfterRound(p.reaper.schedule)
	p.Leader.OnChange(p.reaper.schedule)
	p.Bus.RegisterAsync(rpc.Propose, bus.Inline|bus.Large, p.handlePropose)
	return p
}

// Start starts the goroutines that propose entries whenever this node leads.
func (p *Proposer) Start() {
	go p.run()
	go p.reaper.run()
}

// Done returns a channel that is closed once the node is closing and no entry is in flight any more.
func (p *Proposer) Done() <-chan struct{} { return p.ended }

// Notify wakes the proposer to look for work. After a change of leader, package write calls it once the outbox has
// requeued its requests.
func (p *Proposer) Notify() { p.wake.Send() }

// NoteApplied must be called after each applied entry, because the entry may have set a key to expire earlier than all
// others.
func (p *Proposer) NoteApplied() { p.reaper.schedule() }

// WatchBatches registers f to be called for each submitted batch that enters an entry, with the incarnation that
// identifies its sender. It must be called before Start.
func (p *Proposer) WatchBatches(f func(incarnation uint64)) { p.onBatch = f }

// CommitTimes returns a histogram of the time from proposing an entry until it was applied.
func (p *Proposer) CommitTimes() status.Histogram { return p.commits.Histogram() }

// TakeProposedBytes returns the total size of the entries proposed since the last call.
func (p *Proposer) TakeProposedBytes() int64 { return p.proposedBytes.Swap(0) }

// WantReap requests an entry even if no request is waiting, because applying an entry's timestamp removes expired keys.
func (p *Proposer) WantReap() {
	p.mu.Lock()
	p.reap = true
	p.mu.Unlock()
	p.wake.Send()
}

// run proposes entries and answers their batches until the node closes.
func (p *Proposer) run() {
	defer close(p.ended)
	p.spacerTimer = time.NewTimer(0)
	defer p.spacerTimer.Stop()
	for {
		select {
		case <-p.wake:
		case <-p.spacerTimer.C:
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

// refuse fails all queued batches and control entries with the given error. In-flight entries are not affected.
func (p *Proposer) refuse(why error) {
	p.mu.Lock()
	batches, controls := append(p.held, p.batches...), p.control
	p.held, p.batches, p.control, p.departure, p.reap = nil, nil, nil, nil, false
	p.mu.Unlock()
	for _, b := range batches {
		b.answer(outbox.Answer{}, why)
	}
	for _, c := range controls {
		c.end(why)
	}
}

// proposeNext proposes one entry and waits until another may follow. It returns true if the caller should call it again
// at once, and false if there is nothing to propose yet.
func (p *Proposer) proposeNext() bool {
	if p.Dir.Health.IsFull() || p.Refusal() != nil {
		return false // disks are full: package leadership hands over leadership or refuses the queued writes
	}
	if !p.Clocks.Known() {
		return false // an entry needs a timestamp, and the cluster's time is not known yet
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
		return false // client requests wait until the cluster has finished bootstrapping
	}

	if !p.knowsVersion() {
		return true // leadership was lost or is being transferred, which the caller checks
	}
	p.delay.WaitAtMost(p.Distance.Plan().Entries().Linger, p.waiting, p.wake)
	if wait := p.spacer.Wait(); wait > 0 && len(p.inFlight) > 0 {
		p.spacerTimer.Reset(wait)
		return false
	}
	serving := p.Machine.IsServing()
	if !serving {
		p.releaseHeld()
	}
	own, others, reap := p.takeRequests()
	for _, b := range others {
		p.onBatch(b.Section.Incarnation)
	}
	batches := others
	if own.ID != 0 {
		batches = append(batches, p.ownBatch(own))
	}
	if serving {
		var holding bool
		batches, holding = p.holdBack(batches)
		reap = reap || holding // every entry serves more of the blocked clients
	}
	if len(batches) == 0 && !reap {
		return p.hasControl() // the batching delay may have consumed the wake signal of a control entry
	}
	p.order.sort(batches)
	p.proposeEntry(batches, own.Senders()+len(others))
	return true
}

// waiting returns how many groups of this node's clients and submitted batches are queued, and has the outbox wake the
// proposer once their total reaches the given count. It is the callback for outbox.Delay.Wait.
func (p *Proposer) waiting(count int) int {
	p.mu.Lock()
	batches := len(p.batches)
	p.mu.Unlock()
	return batches + p.Outbox.WakeAt(count-batches)
}
