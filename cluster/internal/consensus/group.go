// Package consensus gives the other parts of a node access to the running instance of hashicorp/raft, and reads the
// cluster's members from its configuration.
package consensus

import (
	"sync/atomic"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/loghistory"
	"holdfast/fsm/wire"
)

// Group is this node's view of the Raft group. It is empty until the node is a member.
type Group struct {
	Deps

	running atomic.Pointer[Raft] // the running raft instance; nil until Publish sets it, once
}

// Deps holds the dependencies of a Group.
type Deps struct {
	*base.Env
	Dir *datadir.Dir
}

// New returns a Group without a raft instance: see Publish.
func New(deps Deps) *Group {
	return &Group{Deps: deps}
}

// Publish makes the started raft instance available through Group.Raft. A caller to which Group.Raft returns an
// instance may also use the data directory's storage, which is open by then.
func (g *Group) Publish(r Raft) { g.running.Store(&r) }

// Raft returns the running raft instance, or nil until the node is a member and raft has started.
func (g *Group) Raft() Raft {
	if r := g.running.Load(); r != nil {
		return *r
	}
	return nil
}

// CommitIndex returns raft's commit index, or 0 while raft starts.
func (g *Group) CommitIndex() uint64 {
	if r := g.Raft(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// LogHistory returns the history that identifies this node's log (see package loghistory), and the last position that the
// node knows to be committed.
func (g *Group) LogHistory() (loghistory.History, loghistory.Position) {
	if g.Raft() == nil {
		return g.Dir.AtStart.History, g.Dir.AtStart.Committed
	}
	return g.Dir.Storage.History()
}

// Leadership identifies a leader by its node id and its term.
type Leadership struct {
	Leader string
	Term   uint64
}

// Encode returns the Leadership as an RPC payload: the leader's id, followed by the term.
func (l Leadership) Encode() []byte {
	var e wire.Encoder
	e.String(l.Leader)
	e.Uint(l.Term)
	return e.Buf
}
