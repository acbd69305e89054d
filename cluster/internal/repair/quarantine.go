// Package repair compares the keyspaces of all nodes, quarantines one that differs, and replaces it with the leader's.
// See docs/internals/storage.md#divergence.
package repair

import (
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/clock"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/fsm"
)

// Quarantine is for a node whose state differs from that of a majority of the voters, as a check
// has found. The node's log is right, so it continues to accept entries and to vote. Its state is
// wrong:
//
//   - The leader answers its clients, including reads under READONLY. They get no events until the
//     state is repaired.
//   - It does not stand for election. Raft may still make it the leader if its log is the longest.
//     Then it answers no clients, and hands leadership to another node at once.
//   - It takes no snapshot. It sends none either, since it does not lead.
//
// Meanwhile the node repairs its state: see repairState. The quarantine ends when a check finds
// that the state is the majority's again. A restart does not end it.
type Quarantine struct {
	Deps
	digests *digests

	changed base.Signal // tells run that the replica's trust has changed

	mu            sync.Mutex
	checked       uint64          // the index of the last check that this node has heard of
	agreed        time.Time       // when a majority last had the same state as this node
	disputed      bool            // the last check found different states, and none that a majority has
	divergedNodes map[string]bool // the last check found that their states differ from the majority's
	repairedAt    uint64          // index of the state that has replaced the wrong one; older checks do not count
	alarmed       time.Time       // when alarm was last called
}

// Deps is what a Quarantine is given.
type Deps struct {
	*base.Env
	Listener   Listener
	Dir        *datadir.Dir
	Bus        *bus.Bus
	Peers      *bus.Peers
	Group      *consensus.Group
	Leader     *route.Leader
	Replica    *replica.Replica
	Clocks     *clock.Clock
	Snapshots  Snapshots
	Leadership Leadership
	Machine    *fsm.Machine

	// Settings, which cluster.Config describes.
	MemoryShort    func() bool
	DigestInterval time.Duration
}

// Listener hears that every key may have changed.
type Listener interface {
	Changed(index uint64, keys []string, all bool)
}

// Snapshots stores the repaired state.
type Snapshots interface {
	Save() error
}

// Leadership makes a quarantined leader hand over.
type Leadership interface {
	FollowLeader(r consensus.Raft)
}

// New returns a Quarantine, and registers its messages with the bus.
func New(deps Deps) *Quarantine {
	q := &Quarantine{Deps: deps, changed: base.NewSignal()}
	q.digests = &digests{Deps: &q.Deps, last: time.Now()}
	q.Bus.RegisterConn(rpc.StateConn, q.acceptState)
	q.Bus.Register(rpc.Digest, bus.Waits, q.handleDigest)
	q.Bus.Register(rpc.Verdict, bus.Waits, q.handleVerdict)
	return q
}

// Start begins to compare and to repair. Raft must run.
func (q *Quarantine) Start() {
	go q.watchDigests(q.Group.Raft())
	go q.run()
}

// NoteCheck begins the digest for a check entry. The caller has just applied that, and still holds the replica's lock.
func (q *Quarantine) NoteCheck(index uint64) { q.digests.freeze(index) }

// alarmInterval is the least time between two alarms about the same difference.
const alarmInterval = time.Minute

// Load continues the quarantine that the node was in when it stopped.
func (q *Quarantine) Load() {
	if q.Dir.Storage.Diverged() {
		q.Replica.MarkDiverged()
		q.changed.Send()
	}
}

// run is called once. Whenever the quarantine begins, is confirmed or ends, it records that on the
// disk. During the quarantine it repairs the state.
func (q *Quarantine) run() {
	for {
		select {
		case <-q.changed:
		case <-q.Ctx.Done():
			return
		}
		if q.Replica.Quarantined() {
			if err := q.Dir.Storage.MarkDiverged(true); err != nil {
				q.Log.Error("persisting the quarantine failed", "error", err)
			}
			q.repairState()
			continue
		}
		// The snapshot on the disk may have the wrong state.
		err := q.Snapshots.Save()
		if err == nil {
			err = q.Dir.Storage.MarkDiverged(false)
		}
		if err != nil {
			q.Log.Error("quarantine lifted, but not on disk; it will return after a restart", "error", err)
		}
	}
}

// applyVerdict acts on the result of a check. mine is this node's digest, or "" if it has none. It
// is passed separately because it may have been too late to be part of the check.
func (q *Quarantine) applyVerdict(c check, mine string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if c.index <= q.checked || len(c.reports) == 0 {
		return
	}
	q.checked = c.index
	majority := c.majority()
	q.record(c, majority)
	switch {
	case majority == "" || mine == "":
	case mine == majority:
		q.agreed = time.Now()
		lifted := q.Replica.MarkHealthy()
		if lifted {
			q.Log.Info("state matches the majority again; quarantine lifted", "index", c.index)
			q.changed.Send()
		}
	case c.index > q.repairedAt:
		q.Replica.MarkDiverged()
		if r := q.Group.Raft(); r != nil {
			q.Leadership.FollowLeader(r) // this node may be the leader, and must hand over
		}
		q.changed.Send()
	}
}

// record stores which states differ, and raises an alarm if any do. It is called with mu held.
func (q *Quarantine) record(c check, majority string) {
	differed := q.disputed || len(q.divergedNodes) > 0
	q.disputed = majority == "" && c.differ()
	q.divergedNodes = map[string]bool{}
	if majority != "" {
		for _, r := range c.reports {
			if r.sum != majority {
				q.divergedNodes[r.node] = true
			}
		}
	}
	if !differed {
		q.alarmed = time.Time{}
	}
	if (q.disputed || len(q.divergedNodes) > 0) && time.Since(q.alarmed) >= alarmInterval {
		q.alarmed = time.Now()
		q.alarm(c, majority)
	}
}

// alarm logs which nodes differ.
func (q *Quarantine) alarm(c check, majority string) {
	for _, r := range c.reports {
		switch {
		case q.disputed:
			q.Log.Error("states differ: no majority agrees on a digest", "member", r.node, "index", c.index, "digest", r.sum)
		case r.sum != majority:
			q.Log.Error("states differ: the node is quarantined", "member", r.node, "index", c.index, "digest", r.sum, "majority", majority)
		}
	}
}

// Status returns the result of the last check, and the nodes whose states differed.
func (q *Quarantine) Status() (c status.Consistency, diverged map[string]bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return status.Consistency{Checked: q.checked, Agreed: q.agreed, Diverged: q.Replica.Quarantined(), Disputed: q.disputed}, q.divergedNodes
}
