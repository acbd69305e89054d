// Package replica tracks the condition of this node's copy of the keyspace: how much of the log it has applied, how far
// behind the leader it is, and whether it can be trusted. Package apply changes the copy.
package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/route"
	"holdfast/fsm"
)

// Replica serializes changes to this node's fsm.Machine, and tracks its progress and health.
type Replica struct {
	Deps

	mu            sync.Mutex    // held while the state machine changes, or while a snapshot of it is begun
	settled       atomic.Uint64 // the state machine's applied index when mu was last unlocked
	progress      progress
	trust         atomic.Int32   // one of the constants healthy, diverged and repaired
	wasFormed     atomic.Bool    // caches a true result of Formed
	term          base.HighWater // latest term of which an entry or a barrier has been applied
	leaderCommit  atomic.Uint64  // commit index that a leader has most recently sent
	answeredIndex base.HighWater // index of the latest entry that answered this node's outbox; may exceed the applied index

	firstReadIndex atomic.Uint64 // see Loading; 0 until a leader has given this process a read index
}

// Deps holds the dependencies of a Replica.
type Deps struct {
	*base.Env
	Dir     *datadir.Dir
	Leader  *route.Leader
	Machine *fsm.Machine
}

// New returns a Replica for the state machine in deps, which it initially trusts.
func New(deps Deps) *Replica {
	return &Replica{Deps: deps}
}

// Lock keeps other goroutines from changing the state machine, and from beginning a snapshot of it. Reads do not need
// this lock.
func (c *Replica) Lock() { c.mu.Lock() }

// Unlock releases the lock taken by Lock, and records the applied index for WaitSettled.
func (c *Replica) Unlock() {
	c.settled.Store(c.Machine.Index())
	c.mu.Unlock()
}

// Frozen returns a snapshot of the state machine's present state. The caller must release it.
func (c *Replica) Frozen() *fsm.Snapshot {
	c.Lock()
	defer c.Unlock()
	return c.Machine.Snapshot()
}

// Wait returns nil when the state machine has applied index and its clock has reached clock, or the error of ctx if
// that ends first.
func (c *Replica) Wait(ctx context.Context, index uint64, clock fsm.Millis) error {
	return c.progress.wait(ctx, c.Machine, index, clock)
}

// WaitSettled waits until the entry at index has been applied, and the work done with it under Lock, such as notifying
// the cluster.Listener, has finished too.
func (c *Replica) WaitSettled(ctx context.Context, index uint64) error {
	if err := c.Wait(ctx, index, 0); err != nil {
		return err
	}
	if c.settled.Load() < index {
		c.Lock()
		defer c.Unlock()
	}
	return nil
}

// Advance wakes the callers of Wait whose target has been reached. It must be called after each change of the state
// machine.
func (c *Replica) Advance() { c.progress.advance(c.Machine) }

// AppliedTerm returns the latest term of which an entry or a barrier has been applied.
func (c *Replica) AppliedTerm() uint64 { return c.term.Load() }

// NoteTerm records that an entry of the given term has been applied.
func (c *Replica) NoteTerm(term uint64) { c.term.Raise(term) }

// Answered returns the log index of the latest entry with which a leader has answered a batch from this node's own
// outbox. This node may not have applied it yet.
func (c *Replica) Answered() uint64 { return c.answeredIndex.Load() }

// NoteAnswered records that a leader has answered a batch from this node's outbox with the entry at index. It keeps the
// highest index, because a former leader's answer may arrive after its successor's.
func (c *Replica) NoteAnswered(index uint64) { c.answeredIndex.Raise(index) }

// NoteLeaderCommit records the commit index from a leader's AppendEntries request, for Behind.
func (c *Replica) NoteLeaderCommit(index uint64) { c.leaderCommit.Store(index) }

// BehindEntries is how many committed entries a node may have left to apply before it counts as behind. A single
// request from the leader can commit about as many.
const BehindEntries = 256

// Behind reports whether the leader has committed more than BehindEntries entries after index. A leader never counts as
// behind, because clients wait for what it applies. Raft's own commit index cannot answer this, since the transport
// caps it: see transport.boundCommit.
func (c *Replica) Behind(index uint64) bool {
	return c.leaderCommit.Load() > index+BehindEntries && !c.Leader.IsSelf()
}

// Formed reports whether the cluster has finished bootstrapping, which means that it once had all its initial members.
// From then on it accepts client requests, whatever happens to its members.
func (c *Replica) Formed() bool {
	if c.wasFormed.Load() {
		return true
	}
	if c.Machine.Formed() == "" {
		return false
	}
	c.wasFormed.Store(true)
	return true
}

// Forming reports whether this is a new node whose cluster has not finished bootstrapping. It is always false for a
// restarted member, which cannot know about the bootstrap until it has applied its log. For that it needs a leader, so
// the operator should see an error about the missing leader instead.
func (c *Replica) Forming() bool { return !c.Dir.WasMember() && !c.Formed() }

// LastCommand returns the index of the last committed command, which a linearizable read at the leader must include.
// Raft's commit index may be that of a no-op, a barrier or a configuration entry. Those never reach the state machine,
// so a wait for one would never end. An entry that the disk cannot read may be a command, and counts as one.
func (c *Replica) LastCommand(r consensus.Raft) uint64 {
	applied := c.Machine.Index()
	var l raft.Log
	for i := r.CommitIndex(); i > applied; i-- {
		err := c.Dir.Storage.Log.GetLog(i, &l)
		unreadable := err != nil && !errors.Is(err, raft.ErrLogNotFound)
		if unreadable || err == nil && l.Type == raft.LogCommand {
			return i
		}
	}
	return applied
}

// AfterBarrier issues a raft barrier in the background, and calls the given callback with its result. After success,
// all entries from before the leader's term have been applied.
func (c *Replica) AfterBarrier(r consensus.Raft, term uint64, then func(error)) {
	go func() {
		err := r.Barrier(0).Error()
		if err == nil && r.CurrentTerm() == term {
			c.NoteTerm(term)
		}
		then(err)
	}()
}
