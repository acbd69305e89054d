// Package apply connects raft to the state machine. It applies committed entries to the node's fsm.Machine, and passes
// the results to the parts of the node that wait for them.
package apply

import (
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/priority"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// FSM is the raft.FSM that applies entries to the node's fsm.Machine.
type FSM struct {
	Deps

	// Only raft's FSM goroutine uses the fields below.
	applyThread  priority.Thread // low-priority thread that applies entries while this node catches up
	behindSince  time.Time       // when this node fell behind the leader; zero while it is not behind
	members      []raft.Server   // as of the last applied entry
	replayedUpTo uint64          // see StartsAfter
}

// Deps holds the dependencies and settings of an FSM.
type Deps struct {
	*base.Env
	Listener   Listener
	Dir        *datadir.Dir
	Group      *consensus.Group
	Leader     *route.Leader
	Replica    *replica.Replica
	Versions   *version.Tracker
	Snapshots  Snapshots
	Proposer   Proposer
	Writer     Writer
	Waiters    Waiters
	Quarantine Checker
	Slowness   Timer
	Machine    *fsm.Machine

	// Restoring is the setting of the same name in cluster.Config.
	Restoring func() (ended func())
}

// Listener is notified of the key changes and keyspace events that entries cause: see cluster.Listener.
type Listener interface {
	ChangedBy(index uint64, keys []string, authors fsm.Authors, all bool)
	Events(index uint64, events []fsm.Event)
	Skipped(index uint64)
	TookSince(event string, since time.Time)
}

// Snapshots is the part of snapshot.Scheduler that counts applied entries, creates snapshots, and pauses applying while
// a snapshot in progress leaves too little memory.
type Snapshots interface {
	AwaitMemory()
	Begin() raft.FSMSnapshot
	NoteApplied(bytes, effort int)
}

// Proposer is the part of propose.Proposer that is notified of applied entries. It also supplies the reads that clients
// have pipelined between the writes of the leader's in-flight entries, which the log does not hold.
type Proposer interface {
	NoteApplied()
	ReadsInFlight() []*fsm.GroupReads
}

// Writer receives the results of each applied entry, to answer the requests that are pending at this node: see
// write.Writer.
type Writer interface {
	Applied(index uint64, results []fsm.Result)
}

// Waiters delivers replies to clients that are blocked in commands such as BLPOP: see blocking.Waiters.
type Waiters interface {
	Restored()
	TellServed(served []fsm.ServedWaiter, leads bool)
}

// Checker is notified when a check entry has been applied, at which all nodes compute a digest of their state to detect
// divergence.
type Checker interface {
	NoteCheck(index uint64)
}

// Timer measures how long each entry takes to apply: see slowness.Watcher.
type Timer interface {
	BeginApply(index uint64)
	EndApply(bytes int)
}

// New returns an FSM, and makes the state machine log the panics of commands through it.
func New(deps Deps) *FSM {
	a := &FSM{Deps: deps}
	a.Machine.OnPanic = a.reportPanic
	return a
}

// Close ends the low-priority apply thread. It must be called after raft has shut down.
func (a *FSM) Close() { a.applyThread.End() }

// Apply implements raft.FSM as ApplyBatch for one entry. Raft calls only ApplyBatch.
func (a *FSM) Apply(l *raft.Log) any { return a.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM, and applies entries in log order. Batching matters after a restart, when a
// node has very many short entries to apply, and would otherwise switch to the low-priority thread for each.
//
// At the leader, the result of an entry is its []fsm.Result, which the proposer passes on to the senders of the
// requests.
func (a *FSM) ApplyBatch(entries []*raft.Log) []any {
	results := make([]any, len(entries))
	for i := 0; i < len(entries); {
		if !a.useLowPriority(entries[i].Index) {
			a.applyThread.End()
			results[i] = a.applyEntry(entries[i])
			i++
			continue
		}
		a.applyThread.Run(func() {
			for ; i < len(entries) && a.useLowPriority(entries[i].Index); i++ {
				results[i] = a.applyEntry(entries[i])
			}
		})
	}
	return results
}

// applyEntry applies one entry, or skips it and returns nil. It first waits until the entry is on this node's disk,
// because raft may have committed it before the leader's own fsync has finished.
func (a *FSM) applyEntry(l *raft.Log) any {
	if l.Type == raft.LogConfiguration && len(l.Data) > 0 {
		a.noteMembers(l)
	}
	if l.Type != raft.LogCommand || a.Dir.Storage.WaitDurable(l.Index) != nil {
		return nil // a membership change, which raft handles itself, or a disk failure, which stops the node
	}
	entry := *l // a copy, so that raft's batch does not keep the data that is loaded here
	if _, err := a.Dir.Storage.WithData([]*raft.Log{&entry}, 0); err != nil {
		a.Versions.Halt(fmt.Errorf("entry %d of the log: %w", l.Index, err))
	}
	if !a.Versions.MayApply(&entry) {
		return nil
	}
	a.Snapshots.AwaitMemory()
	a.Slowness.BeginApply(l.Index)
	defer a.Slowness.EndApply(len(entry.Data))
	return a.apply(&entry)
}

// Snapshot implements raft.FSM.
func (a *FSM) Snapshot() (raft.FSMSnapshot, error) {
	if a.Versions.Halted() {
		return nil, outbox.ErrClosed // applying has halted, but raft counts the skipped entries as applied, so a snapshot would lack them
	}
	if err := a.Dir.Storage.WaitDurable(math.MaxUint64); err != nil {
		return nil, err // after a failed fsync, applyEntry may have skipped an entry
	}
	a.Replica.Lock()
	defer a.Replica.Unlock()
	defer a.Listener.TookSince("rdb-snapshot", time.Now())
	if a.Replica.Quarantined() {
		return nil, base.ErrDiverged
	}
	return a.Snapshots.Begin(), nil
}

// maxRestoreHelpers limits the helper goroutines that restore a snapshot. The single goroutine that parses the snapshot
// cannot keep even that many busy.
const maxRestoreHelpers = 7

// Restore implements raft.FSM. The snapshot is on disk and its checksum is verified, so Restore drops the old keys
// first, and the leader answers this node's reads meanwhile. If the snapshot cannot be loaded, the node stops.
func (a *FSM) Restore(r io.ReadCloser) (err error) {
	defer r.Close()
	a.Replica.Lock()
	defer a.Replica.Unlock()
	helpers := 0 // no helper goroutines at a running node, which needs its processors for peers and clients
	if a.Group.Raft() == nil {
		helpers = min(runtime.GOMAXPROCS(0)-1, maxRestoreHelpers)
	}
	a.Machine.DropKeys()
	a.applyThread.Run(func() {
		ended := a.Restoring()
		defer ended()
		err = a.Machine.RestoreWith(r, helpers, priority.Low)
	})
	if err != nil {
		a.Versions.Halt(fmt.Errorf("load the newest snapshot in %s: %w", a.Dir.Path(), err))
		return err
	}
	if err := a.Dir.RecordVersion(a.Machine.Version()); err != nil {
		a.Versions.Halt(err)
	}
	a.restoreMembers()
	a.Waiters.Restored()
	a.reportSkipped()
	a.Replica.Advance()
	return nil
}

// entryEffort is the fixed cost of replaying an entry after a restart, expressed as additional bytes of entry data.
const entryEffort = 512

// apply applies one command entry to the state machine, and notifies the parts of the node that wait for it. It must be
// called in log order. At the leader it returns the entry's []fsm.Result.
func (a *FSM) apply(l *raft.Log) any {
	a.Replica.Lock()
	setBack, version := a.Machine.ClockSetBack(), a.Machine.Version()
	results := a.Machine.ApplyWithReads(l.Index, l.Data, a.Proposer.ReadsInFlight())
	if by := a.Machine.ClockSetBack() - setBack; by > 0 {
		a.reportCorrection(l.Index, by)
	}
	if a.Machine.Version() > version {
		a.noteVersion(l, version)
	}
	effort := entryEffort + max(len(l.Data), a.Machine.Effort())
	if a.Replica.Quarantined() {
		results = nil // a quarantined node does not trust its own state, so its clients get their replies from the leader
	}
	a.Writer.Applied(l.Index, results)
	served := slices.Clone(a.Machine.Served())
	var forward []fsm.Result
	if a.Leader.IsSelf() {
		forward = append(forward, results...)
	}
	if a.Replica.Diverged() {
		a.reportSkipped()
	} else {
		a.reportEvents()
	}
	if fsm.IsCheck(l.Data) {
		a.Quarantine.NoteCheck(l.Index)
	}
	a.Replica.Unlock()

	if len(served) > 0 && !a.Replica.Quarantined() {
		a.Waiters.TellServed(served, a.Leader.IsSelf())
	}
	a.Replica.NoteTerm(l.Term)
	a.Snapshots.NoteApplied(len(l.Data), effort)
	a.Replica.Advance()
	a.Proposer.NoteApplied()
	return forward
}
