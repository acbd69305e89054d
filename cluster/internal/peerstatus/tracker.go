// Package peerstatus tells other nodes how far this node's log has come and whether the node is fit to lead, and polls
// the other members for the same every second. Elections, promotions, health checks and the detection of old copies of
// data directories (member.CopyDetector) all rely on these answers.
package peerstatus

import (
	"context"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/tick"
	"holdfast/fsm"
)

// Tracker answers other nodes' queries about this node's log, and polls and records the status of the other members.
type Tracker struct {
	Deps

	lagTracker lagTracker
	watching   sync.WaitGroup // tracks the polling and saving goroutines, which must end before the storage closes
}

// Deps lists the dependencies of a Tracker.
type Deps struct {
	*base.Env
	Dir          *datadir.Dir
	Bus          *bus.Bus
	Peers        *bus.Peers
	Group        *consensus.Group
	Replica      *replica.Replica
	Forks        *forkguard.Guard
	Machine      *fsm.Machine
	CopyDetector *member.CopyDetector
}

// New returns a Tracker, and registers its messages with the bus.
func New(deps Deps) *Tracker {
	t := &Tracker{Deps: deps}
	t.Bus.Register(rpc.Term, bus.Inline, t.handleTerm)
	t.Bus.Register(rpc.LogState, bus.Queued, t.handleLogState)
	return t
}

// Load restores the peers' high-water marks (the furthest log progress seen of each) from disk into the CopyDetector.
// It must be called before any connection to another node is opened.
func (t *Tracker) Load() {
	var highWaterMarks map[string]member.HighWaterMark
	if err := t.Dir.Storage.LoadPeers(&highWaterMarks); err != nil {
		t.Log.Warn("log positions of the other members ignored; an old copy of one of them may go unnoticed", "error", err)
	}
	t.CopyDetector.Load(highWaterMarks)
}

// Start begins to poll the other members and to save their log positions. Saving has its own goroutine, because a node
// whose disk hangs must keep polling.
func (t *Tracker) Start() {
	t.watching.Go(func() { t.repeat(Interval, t.askPositions) })
	t.watching.Go(func() { t.repeat(intervalsPerSave*Interval, t.savePositions) })
}

// Close waits for the Tracker's goroutines and saves the log positions a last time. The node must be closing, and its
// storage still open.
func (t *Tracker) Close() {
	t.watching.Wait()
	if t.Group.Raft() != nil {
		t.savePositions()
	}
}

const (
	Interval         = time.Second // time between two status polls of each member
	intervalsPerSave = 5           // the furthest log progress seen of each peer is written to disk once in this many Intervals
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

// savePositions writes this node's committed log position and the furthest log progress seen of each peer to disk,
// unless the disk is unfit.
func (t *Tracker) savePositions() {
	if t.Dir.Health.Unfit() != nil {
		return
	}
	if err := t.Dir.Storage.SaveCommitted(); err != nil {
		t.LimitedLog.Warn("committed position not saved", "error", err)
	}
	highWaterMarks := t.CopyDetector.TakeUnsaved(t.Group.IsMember)
	if highWaterMarks == nil {
		return
	}
	if err := t.Dir.Storage.SavePeers(highWaterMarks); err != nil {
		t.LimitedLog.Warn("log positions of the other members not saved", "error", err)
	}
}

// askPositions polls all connected members for their log state, and updates their peer status, memory and high-water marks (the
// furthest log progress seen of each). The leader also raises the high-water marks with each acknowledged entry: see
// transport.Transport.AppendEntries.
func (t *Tracker) askPositions() {
	ctx, cancel := context.WithTimeout(t.Ctx, t.Scaled(bus.QueryTimeout))
	defer cancel()
	t.lagTracker.saw(t.furthest(), t.Machine.Index()) // update how far this node lags behind, even if no member answers this poll
	for l, answer := range bus.CallAll(ctx, t.Peers.AllLinks(), rpc.LogState, nil) {
		state, err := decodeStatusAnswer(answer)
		if err != nil {
			continue
		}
		Of(l).Saw(answer, t.Milestone())
		if state.memory != nil {
			t.Peers.NoteMemory(l, *state.memory)
		}
		t.lagTracker.saw(t.furthest(), t.Machine.Index())
		// A member whose log history contradicts this node's runs from an old copy of its data directory. Do not record
		// its progress, or the up-to-date directory would be refused as outdated if the operator brought it back.
		if own, _ := t.Dir.Storage.History(); !own.Contradicts(state.committed) {
			t.CopyDetector.Saw(l.Peer.NodeID, l.Peer.Directory, member.Progress{Term: state.Term, Applied: state.Applied, Committed: state.committed})
		}
	}
}

// Milestone returns the highest log index that this node knows to be committed, with the current time and term.
func (t *Tracker) Milestone() Milestone {
	m := Milestone{at: time.Now(), index: max(t.Machine.Index(), t.Group.CommitIndex(), t.Replica.Answered())}
	if r := t.Group.Raft(); r != nil {
		m.term = r.CurrentTerm()
	}
	return m
}

// Unheard returns the ids of the members that have no link to this node, or have not answered its recent polls.
func (t *Tracker) Unheard() (ids []string) {
	for _, server := range t.Group.Members() {
		id := string(server.ID)
		if l := t.Peers.Link(id); id != t.NodeID && (l == nil || !Of(l).answers(t.Env)) {
			ids = append(ids, id)
		}
	}
	return ids
}
