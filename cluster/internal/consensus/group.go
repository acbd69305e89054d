// Package consensus gives the other parts the running instance of hashicorp/raft, and reads the members from its
// configuration.
package consensus

import (
	"sync/atomic"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/epoch"
	"holdfast/fsm/wire"
)

// Group is this node's view of the Raft group. It is empty until the node is a member.
type Group struct {
	Deps

	running atomic.Pointer[Raft] // set once
}

// Deps is what a Group is given.
type Deps struct {
	*base.Env
	Dir *datadir.Dir
}

// New returns a Group.
func New(deps Deps) *Group {
	return &Group{Deps: deps}
}

// Publish is called once raft runs. Whoever gets it from Raft may use the directory's storage too.
func (g *Group) Publish(r Raft) { g.running.Store(&r) }

// Raft returns nil until the node is a member.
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

// LogHistory returns the history of this node's log, and the last position that it knows to be committed.
func (g *Group) LogHistory() (epoch.History, epoch.Position) {
	if g.Raft() == nil {
		return g.Dir.AtStart.History, g.Dir.AtStart.Committed
	}
	return g.Dir.Storage.History()
}

// Leadership names the leader of a term.
type Leadership struct {
	Leader string
	Term   uint64
}

// Encode returns leader | term.
func (l Leadership) Encode() []byte {
	var e wire.Encoder
	e.String(l.Leader)
	e.Uint(l.Term)
	return e.Buf
}
