// Package standing tells other nodes how far this node's log has come and whether it is fit to lead, and asks them the
// same every second. Elections, promotions, health and the witness of old copies all go by these answers.
package standing

import (
	"context"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/fork"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/tick"
	"holdfast/fsm"
)

// Tracker answers for this node, and keeps the other members' answers.
type Tracker struct {
	Deps

	chase    chase
	watching sync.WaitGroup // for the goroutines, which use the storage
}

// Deps is what a Tracker is given.
type Deps struct {
	*base.Env
	Dir     *datadir.Dir
	Bus     *bus.Bus
	Peers   *bus.Peers
	Group   *consensus.Group
	Replica *replica.Replica
	Forks   *fork.Guard
	Machine *fsm.Machine
	Witness *member.Witness
}

// New returns a Tracker, and registers its messages with the bus.
func New(deps Deps) *Tracker {
	t := &Tracker{Deps: deps}
	t.Bus.Register(rpc.Term, bus.Inline, t.handleTerm)
	t.Bus.Register(rpc.LogState, bus.Queued, t.handleLogState)
	return t
}

// Load gives the witness the marks that a member has stored. It must precede every connection.
func (t *Tracker) Load() {
	var marks map[string]member.Mark
	if err := t.Dir.Storage.LoadPeers(&marks); err != nil {
		t.Log.Warn("log positions of the other members ignored; an old copy of one of them may go unnoticed", "error", err)
	}
	t.Witness.Load(marks)
}

// Start begins to ask the other members. Saving has a goroutine of its own, because a node whose disk hangs must go on asking.
func (t *Tracker) Start() {
	t.watching.Go(func() { t.repeat(Interval, t.askPositions) })
	t.watching.Go(func() { t.repeat(witnessSaves*Interval, t.savePositions) })
}

// Close stores the last positions. The node must be closing, and its storage still open.
func (t *Tracker) Close() {
	t.watching.Wait()
	if t.Group.Raft() != nil {
		t.savePositions()
	}
}

const (
	Interval     = time.Second // between two RPCs to each member
	witnessSaves = 5           // intervals between two writes of the marks
)

func (t *Tracker) repeat(period time.Duration, do func()) {
	for {
		select {
		case <-tick.Next(period):
			do()
		case <-t.Ctx.Done():
			return
		}
	}
}

// savePositions stores the witness's marks, and this node's own committed position.
func (t *Tracker) savePositions() {
	if t.Dir.Health.Unfit() != nil {
		return
	}
	if err := t.Dir.Storage.SaveCommitted(); err != nil {
		t.LimitedLog.Warn("committed position not saved", "error", err)
	}
	marks := t.Witness.TakeUnsaved(t.Group.IsMember)
	if marks == nil {
		return
	}
	if err := t.Dir.Storage.SavePeers(marks); err != nil {
		t.LimitedLog.Warn("log positions of the other members not saved", "error", err)
	}
}

// askPositions keeps the witness's marks current. The leader also raises them with each acknowledgement: see
// transport.Transport.AppendEntries.
func (t *Tracker) askPositions() {
	ctx, cancel := context.WithTimeout(t.Ctx, t.Scaled(bus.ProbeTimeout))
	defer cancel()
	t.chase.saw(t.furthest(), t.Machine.Index()) // in case nobody answers
	for l, answer := range bus.CallAll(ctx, t.Peers.AllLinks(), rpc.LogState, nil) {
		state, err := Decode(answer)
		if err != nil {
			continue
		}
		Of(l).Saw(answer, t.Milestone())
		t.chase.saw(t.furthest(), t.Machine.Index())
		// What a copy commits in another history must not count against the right directory, should that return.
		if own, _ := t.Dir.Storage.History(); !own.Contradicts(state.committed) {
			t.Witness.Saw(l.Peer.NodeID, l.Peer.Directory, member.Progress{Term: state.Term, Applied: state.Applied, Committed: state.committed})
		}
	}
}

// Milestone returns the latest one that this node knows.
func (t *Tracker) Milestone() Milestone {
	m := Milestone{at: time.Now(), index: max(t.Machine.Index(), t.Group.CommitIndex(), t.Replica.Answered())}
	if r := t.Group.Raft(); r != nil {
		m.term = r.CurrentTerm()
	}
	return m
}

// Unheard returns the members that do not answer this node.
func (t *Tracker) Unheard() (ids []string) {
	for _, server := range t.Group.Members() {
		id := string(server.ID)
		if l := t.Peers.Link(id); id != t.NodeID && (l == nil || !Of(l).answers(t.Env)) {
			ids = append(ids, id)
		}
	}
	return ids
}
