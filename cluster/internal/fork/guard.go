// Package fork keeps a node from following a leader whose log lacks entries that this node has committed.
package fork

import (
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/route"
)

// Guard compares the history of each leader with that of the own log.
type Guard struct {
	Deps

	refused atomic.Pointer[fork] // the last leader that was heard, if it was refused; otherwise nil
}

// Deps is what a Guard is given.
type Deps struct {
	*base.Env
	Dir    *datadir.Dir
	Group  *consensus.Group
	Leader *route.Leader
}

// New returns a Guard.
func New(deps Deps) *Guard {
	return &Guard{Deps: deps}
}

// fork is a leader that this node does not follow.
type fork struct {
	consensus.Leadership
	err error
}

const forkAdvice = `That leader's voters were started from old copies of their data directories, or this node was. ` +
	`Keep every directory, since each side may have acknowledged writes that the other lacks. ` +
	`If the right directories still exist, start their nodes from them. Otherwise choose a side: see docs/operate/recover.md#two-histories`

// CheckLeader returns why raft must not see a request of a leader, or nil.
func (g *Guard) CheckLeader(command any) error {
	var from consensus.Leadership
	var field []byte
	var conflict error
	switch r := command.(type) {
	case *raft.AppendEntriesRequest:
		from = consensus.Leadership{Leader: string(r.ID), Term: r.Term}
		field = *OfferField(r)
		conflict = g.Dir.Storage.CheckEntries(r.Entries)
	case *raft.InstallSnapshotRequest:
		from = consensus.Leadership{Leader: string(r.ID), Term: r.Term}
		field = r.Leader
		conflict = g.Dir.Storage.CheckSnapshot(r.LastLogIndex, r.LastLogTerm)
	default:
		return nil
	}
	if g.isDeposed(from) {
		return nil
	}
	history, sent := Offered(field)
	if known := g.refused.Load(); !sent && known != nil && known.Leadership == from {
		return known.err
	}
	if conflict == nil && sent {
		conflict = g.Dir.Storage.CheckHistory(history)
	}
	switch {
	case g.isDeposed(from): // meanwhile, by a leader whose entries the check has seen
		return nil
	case conflict == nil:
		g.refused.Store(nil)
		return nil
	}
	err := fmt.Errorf("not following %s, the leader of term %d: %w. %s", from.Leader, from.Term, conflict, forkAdvice)
	g.refused.Store(&fork{from, err})
	g.LimitedLog.Error("two histories", "error", err)
	return err
}

// isDeposed reports whether this node knows a later term. Raft then refuses the leader, which may well lack entries.
func (g *Guard) isDeposed(l consensus.Leadership) bool {
	r := g.Group.Raft()
	return r != nil && l.Term < r.CurrentTerm()
}

// Forked returns why this node has refused the last leader that it has heard, or nil.
func (g *Guard) Forked() error {
	if known := g.refused.Load(); known != nil && !g.Leader.IsSelf() {
		return known.err
	}
	return nil
}

// Refuses reports whether this node has refused a leader, and has heard none since.
func (g *Guard) Refuses(leader string) bool {
	known := g.refused.Load()
	return known != nil && known.Leader == leader
}
