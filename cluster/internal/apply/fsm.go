// Package apply is what raft sees of the keyspace. It applies committed entries to the machine, and tells the parts
// that wait for their results.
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

	// Only raft's goroutine for the FSM uses these.
	applyThread priority.Thread // applies entries while this node catches up
	behindSince time.Time       // zero while this node is not behind
}

// Deps is what an FSM is given.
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
	Machine    *fsm.Machine

	// Settings, which cluster.Config describes.
	Restoring func() (ended func())
}

// Listener hears what entries do to keys: see cluster.Listener.
type Listener interface {
	ChangedBy(index uint64, keys []string, authors fsm.Authors, all bool)
	Events(index uint64, events []fsm.Event)
	Skipped(index uint64)
	TookSince(event string, since time.Time)
}

// Snapshots counts the entries since the last snapshot, and takes the next.
type Snapshots interface {
	AwaitMemory()
	Begin() raft.FSMSnapshot
	NoteApplied(effort int)
}

// Proposer has the leader's entries in flight.
type Proposer interface {
	NoteApplied()
	ReadsInFlight() []*fsm.GroupReads
}

// Writer has the requests that wait at this node.
type Writer interface {
	Applied(index uint64, results []fsm.Result)
}

// Waiters are the blocked clients.
type Waiters interface {
	Restored()
	TellServed(served []fsm.ServedWaiter, leads bool)
}

// Checker computes the digests of the state.
type Checker interface {
	NoteCheck(index uint64)
}

// New returns an FSM, which from then on reports the panics of commands.
func New(deps Deps) *FSM {
	a := &FSM{Deps: deps}
	a.Machine.OnPanic = a.reportPanic
	return a
}

// Close is called when raft has shut down.
func (a *FSM) Close() { a.applyThread.End() }

// Apply is ApplyBatch for one entry. Raft does not call it.
func (a *FSM) Apply(l *raft.Log) any { return a.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries in the order of the log. It makes this a raft.BatchingFSM: after a start, a node has very
// many short entries to apply, and would change threads for each of them.
//
// On the leader, the results of an entry are its []fsm.Result. The leader forwards them to the nodes that have sent the
// requests.
func (a *FSM) ApplyBatch(entries []*raft.Log) []any {
	results := make([]any, len(entries))
	for i := 0; i < len(entries); {
		if !a.givesWay(entries[i].Index) {
			a.applyThread.End()
			results[i] = a.applyEntry(entries[i])
			i++
			continue
		}
		a.applyThread.Run(func() {
			for ; i < len(entries) && a.givesWay(entries[i].Index); i++ {
				results[i] = a.applyEntry(entries[i])
			}
		})
	}
	return results
}

// applyEntry applies one entry. Raft may have committed it although the leader's own disk does not have it yet.
func (a *FSM) applyEntry(l *raft.Log) any {
	if l.Type != raft.LogCommand || a.Dir.Storage.WaitDurable(l.Index) != nil {
		return nil // a change of the members, which raft has made itself; or the node ends
	}
	if !a.Versions.MayApply(l) {
		return nil
	}
	a.Snapshots.AwaitMemory()
	return a.apply(l)
}

// Snapshot implements raft.FSM.
func (a *FSM) Snapshot() (raft.FSMSnapshot, error) {
	if a.Versions.Halted() {
		return nil, outbox.ErrClosed // raft takes the entries that were left out for applied
	}
	if err := a.Dir.Storage.WaitDurable(math.MaxUint64); err != nil {
		return nil, err // Apply may have left out an entry
	}
	a.Replica.Lock()
	defer a.Replica.Unlock()
	defer a.Listener.TookSince("rdb-snapshot", time.Now())
	if a.Replica.Quarantined() {
		return nil, base.ErrDiverged
	}
	return a.Snapshots.Begin(), nil
}

// maxRestoreHelpers is more than the one goroutine that parses a snapshot can keep busy.
const maxRestoreHelpers = 7

// Restore implements raft.FSM.
func (a *FSM) Restore(r io.ReadCloser) (err error) {
	defer r.Close()
	a.Replica.Lock()
	defer a.Replica.Unlock()
	helpers := 0 // a running node needs its other processors to answer peers and clients
	if a.Group.Raft() == nil {
		helpers = min(runtime.GOMAXPROCS(0)-1, maxRestoreHelpers)
	}
	a.applyThread.Run(func() {
		ended := a.Restoring()
		defer ended()
		err = a.Machine.RestoreWith(r, helpers, priority.Low)
	})
	if err != nil {
		a.Versions.StopIfUnsupported(fmt.Errorf("the leader's snapshot: %w", err))
		return err
	}
	if err := a.Dir.RecordVersion(a.Machine.Version()); err != nil {
		a.Fail(err)
	}
	a.Waiters.Restored()
	a.Listener.Skipped(a.Machine.Index())
	a.Listener.ChangedBy(a.Machine.Index(), nil, nil, true)
	a.Replica.Advance()
	return nil
}

// entryEffort is what each entry costs at a start, beside its bytes: as much as that many more.
const entryEffort = 512

// apply applies an entry. Raft calls it for each entry, in the order of the log.
func (a *FSM) apply(l *raft.Log) any {
	a.Replica.Lock()
	setBack := a.Machine.ClockSetBack()
	results := a.Machine.ApplyWithReads(l.Index, l.Data, a.Proposer.ReadsInFlight())
	if by := a.Machine.ClockSetBack() - setBack; by > 0 {
		a.reportCorrection(l.Index, by)
	}
	effort := entryEffort + max(len(l.Data), a.Machine.Effort())
	if a.Replica.Quarantined() {
		results = nil // the replies come from the leader
	}
	a.Writer.Applied(l.Index, results)
	served := slices.Clone(a.Machine.Served())
	var forward []fsm.Result
	if a.Leader.IsSelf() {
		forward = append(forward, results...)
	}
	if !a.Replica.Diverged() {
		a.tellEvents()
	}
	if fsm.IsCheck(l.Data) {
		a.Quarantine.NoteCheck(l.Index)
	}
	a.Replica.Unlock()

	if len(served) > 0 && !a.Replica.Quarantined() {
		a.Waiters.TellServed(served, a.Leader.IsSelf())
	}
	a.Replica.NoteTerm(l.Term)
	a.Snapshots.NoteApplied(effort)
	a.Replica.Advance()
	a.Proposer.NoteApplied()
	return forward
}
