// Package replica knows the condition of this node's copy of the keyspace: how far it has come, how far behind it is,
// and whether it can be trusted. Package apply changes the copy.
package replica

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/route"
	"holdfast/fsm"
)

// Replica guards this node's fsm.Machine.
type Replica struct {
	Deps

	mu            sync.Mutex    // held while the machine changes, or a snapshot of it begins
	settled       atomic.Uint64 // the machine's index when mu was last unlocked
	progress      progress
	trust         atomic.Int32   // healthy, diverged or repaired
	wasFormed     atomic.Bool    // never returns to false
	term          base.HighWater // the latest term of which an entry or a barrier has been applied
	leaderCommit  atomic.Uint64  // the commit index that a leader has sent last
	answeredIndex base.HighWater // the latest entry whose replies a leader has sent; it may exceed the machine's index
}

// Deps is what a Replica is given.
type Deps struct {
	*base.Env
	Dir     *datadir.Dir
	Leader  *route.Leader
	Machine *fsm.Machine
}

// New returns a Replica.
func New(deps Deps) *Replica {
	return &Replica{Deps: deps}
}

// Lock keeps others from changing the machine, and from beginning a snapshot of it. Reads need no lock.
func (c *Replica) Lock() { c.mu.Lock() }

// Unlock ends Lock.
func (c *Replica) Unlock() {
	c.settled.Store(c.Machine.Index())
	c.mu.Unlock()
}

// Frozen returns a snapshot of the machine as it is. The caller releases it.
func (c *Replica) Frozen() *fsm.Snapshot {
	c.Lock()
	defer c.Unlock()
	return c.Machine.Snapshot()
}

// Wait returns when the machine has applied index and its clock has reached clock, or with the error of ctx.
func (c *Replica) Wait(ctx context.Context, index uint64, clock fsm.Millis) error {
	return c.progress.wait(ctx, c.Machine, index, clock)
}

// WaitSettled is Wait for an entry and for all that is done under the same lock, such as telling the listener.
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

// Advance wakes those who wait. It is called after each change of the machine.
func (c *Replica) Advance() { c.progress.advance(c.Machine) }

// AppliedTerm returns the latest term of which an entry or a barrier has been applied.
func (c *Replica) AppliedTerm() uint64 { return c.term.Load() }

// NoteTerm records that an entry of a term has been applied.
func (c *Replica) NoteTerm(term uint64) { c.term.Raise(term) }

// Answered returns the latest entry whose replies this node has got from a leader.
func (c *Replica) Answered() uint64 { return c.answeredIndex.Load() }

// NoteAnswered records such an entry. The answer of a former leader may come after that of its successor.
func (c *Replica) NoteAnswered(index uint64) { c.answeredIndex.Raise(index) }

// NoteLeaderCommit records the commit index in a leader's request.
func (c *Replica) NoteLeaderCommit(index uint64) { c.leaderCommit.Store(index) }

// BehindEntries is how many committed entries a node may have left to apply before it counts as
// behind. One request of the leader can bring about as many.
const BehindEntries = 256

// Behind reports whether many committed entries follow the one at index. A leader is never behind:
// clients wait for what it applies. Raft's own commit index cannot answer this: see transport.boundCommit.
func (c *Replica) Behind(index uint64) bool {
	return c.leaderCommit.Load() > index+BehindEntries && !c.Leader.IsSelf()
}

// Formed reports whether the cluster has ever been complete. From then on it accepts requests of
// clients, whatever happens to its members.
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

// Forming reports whether the cluster may never have been complete. A node that was a member before does not know
// until it has applied its log, and for that it needs a leader. Then the missing leader is what the operator has to know.
func (c *Replica) Forming() bool { return !c.Dir.Returned() && !c.Formed() }

// LastCommand returns the index that a current read at the leader has to include: that of the last
// committed command. Raft's commit index may be that of a no-op, a barrier or a configuration.
// Those never reach the machine, so that waiting for one would never end.
func (c *Replica) LastCommand(r consensus.Raft) uint64 {
	applied := c.Machine.Index()
	var l raft.Log
	for i := r.CommitIndex(); i > applied; i-- {
		if err := c.Dir.Storage.Log.GetLog(i, &l); err == nil && l.Type == raft.LogCommand {
			return i
		}
	}
	return applied
}

// AfterBarrier calls then when all entries from before the leader's term have been applied.
func (c *Replica) AfterBarrier(r consensus.Raft, term uint64, then func(error)) {
	go func() {
		err := r.Barrier(0).Error()
		if err == nil && r.CurrentTerm() == term {
			c.NoteTerm(term)
		}
		then(err)
	}()
}
