// Package repair compares the keyspaces of all nodes, quarantines a node whose keyspace has diverged, and replaces that
// keyspace with the leader's. Quarantine describes the mechanism.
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

// Quarantine finds and repairs a node whose state has diverged. Raft guarantees equal logs, but a bit flip in RAM or a
// nondeterministic command would make one node's state differ forever, and snapshots would spread the error.
//
// Every DigestInterval the leader commits a check entry, each node hashes its state at that index, and the leader sends
// its verdict to all nodes (see Compare). A node whose digest differs from the right one quarantines itself. It then
// drops its keys, fetches the leader's state, applies the newer entries of its own log to it, and swaps the result in (see
// replaceState). These rules apply:
//
//  1. Only a digest with a majority of independent votes counts as right (see rightDigest), and an unchecked copy of a
//     state is not independent of it (see Provenance). Without such a majority nobody is quarantined, and the cluster is
//     reported as disputed. Otherwise a wrong state could replace a right one.
//  2. A quarantined node keeps storing entries and voting, because its log is right, and Raft takes no part in the
//     repair. Otherwise the cluster would lose a voter, and acknowledged entries would be missing during the repair.
//  3. The node answers nothing from its state. Its clients get their replies from the leader, even under READONLY, and
//     get no keyspace events until the state is replaced. Otherwise clients would see wrong data.
//  4. Package leadership never picks the node as a candidate or successor. Raft's own timers may still get it elected;
//     it then answers no clients, and hands leadership over at once.
//  5. The node takes no snapshots, and sends neither its state nor an earlier snapshot to another node. Otherwise the
//     wrong state would reach the disk and other nodes.
//  6. Only a later check that matches the majority ends the quarantine, and a repair or a restart does not: the
//     leader's state may be wrong too, and so may the snapshot that a restart loads. The quarantine is therefore
//     recorded on disk, and the record is cleared only after a new snapshot.
//
// TestDivergedFollower, TestDivergedLeader and TestDivergedStateAnswersNothing in package cluster guard these rules.
// See docs/internals/storage.md#divergence.
type Quarantine struct {
	Deps
	digests *digests

	changed base.Signal // wakes the method run when the quarantine begins, is confirmed or ends
	judging base.Mutex  // held while a verdict is applied, so that verdicts reach the disk in order

	mu            sync.Mutex
	checked       uint64          // log index of the last divergence check whose result this node has received
	agreed        time.Time       // when a check last found that this node's state is the majority's
	disputed      bool            // the last check found different states, and could not tell which is right
	divergedNodes map[string]bool // ids of the nodes whose state differed from the majority's at the last check
	repairedAt    uint64          // log index of the last repaired state; a check at or before it says nothing about that state
	keysDropped   bool            // a repair has dropped the keys and not replaced them yet, so no check can end the quarantine
	alarmed       time.Time       // when differing states were last logged
}

// Deps lists the dependencies of a Quarantine.
type Deps struct {
	*base.Env
	Listener   Listener
	Dir        *datadir.Dir
	Bus        *bus.Bus
	Peers      *bus.Peers
	Group      *consensus.Group
	Leader     *route.Leader
	Replica    *replica.Replica
	Provenance *Provenance
	Clocks     *clock.Clock
	Snapshots  Snapshots
	Leadership Leadership
	Machine    *fsm.Machine

	// The fields below are the settings of the same names in cluster.Config.
	MemoryShort    func() bool
	Restoring      func() (ended func())
	DigestInterval time.Duration
}

// Listener is told, after a repair has replaced the state, that every key may have changed.
type Listener interface {
	Changed(index uint64, keys []string, all bool)
}

// Snapshots writes a snapshot of the repaired state to disk when the quarantine ends.
type Snapshots interface {
	Save() error
}

// Leadership re-evaluates who leads, which makes a newly quarantined leader hand over.
type Leadership interface {
	FollowLeader(r consensus.Raft)
}

// New returns a Quarantine, and registers its messages with the bus.
func New(deps Deps) *Quarantine {
	q := &Quarantine{Deps: deps, changed: base.NewSignal(), judging: base.NewMutex()}
	q.digests = &digests{Deps: &q.Deps, last: time.Now()}
	q.Bus.RegisterConn(rpc.StateConn, q.acceptState)
	q.Bus.Register(rpc.Digest, bus.Waits, q.handleDigest)
	q.Bus.Register(rpc.Verdict, bus.Waits, q.handleVerdict)
	return q
}

// Start launches the goroutines that run divergence checks and repair this node's state. Raft must be running.
func (q *Quarantine) Start() {
	go q.watchDigests(q.Group.Raft())
	go q.run()
}

// NoteCheck starts computing the state's digest for the check entry at index. The caller has just applied that entry,
// and still holds the replica's lock.
func (q *Quarantine) NoteCheck(index uint64) { q.digests.freeze(index) }

// alarmInterval is the minimum time between two error logs about the same divergence.
const alarmInterval = time.Minute

// Load resumes the quarantine or the dispute that the disk records, and reads the state's sources. A node whose checks
// are disabled drops its dispute, because it might never learn of the end.
func (q *Quarantine) Load() {
	q.Provenance.load()
	if q.DigestInterval == 0 {
		q.dropDispute()
	}
	if q.Dir.Storage.Diverged() {
		q.Replica.MarkDiverged()
		q.changed.Send()
	}
}

// run is the goroutine that reacts whenever the quarantine begins, is confirmed or ends: it records the change on disk,
// and repairs the state while the node is quarantined.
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
		// The quarantine has ended. Write a new snapshot before clearing the disk's record of the quarantine, because
		// the existing snapshot may hold the diverged state.
		err := q.Snapshots.Save()
		if err == nil {
			err = q.Dir.Storage.MarkDiverged(false)
		}
		if err != nil {
			q.Log.Error("quarantine lifted, but not on disk; retrying after the next check", "error", err)
		}
	}
}

// applyVerdict acts on the result of a divergence check: it starts or ends this node's quarantine. mine is this node's
// digest, or "" if it has none. It is passed separately because it may have been finished too late to be part of the
// check.
func (q *Quarantine) applyVerdict(v verdict, mine string) {
	q.judging.Lock()
	defer q.judging.Unlock()
	if q.judge(v, mine) {
		q.Provenance.noteVerdict(v, mine)
	}
}

// judge is the part of applyVerdict that does not wait for the disk. It returns false if the verdict is outdated.
func (q *Quarantine) judge(v verdict, mine string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if v.index <= q.checked || len(v.reports) == 0 {
		return false
	}
	q.checked = v.index
	q.record(v)
	switch {
	case v.right == "" || mine == "" || q.keysDropped || v.index <= q.repairedAt:
	case mine == v.right:
		q.agreed = time.Now()
		lifted := q.Replica.MarkHealthy()
		if lifted {
			q.Log.Info("state matches the majority again; quarantine lifted", "index", v.index)
		}
		if lifted || q.Dir.Storage.Diverged() {
			q.changed.Send()
		}
	default:
		q.Replica.MarkDiverged()
		if r := q.Group.Raft(); r != nil {
			q.Leadership.FollowLeader(r) // if this node is the leader, it must hand over
		}
		q.changed.Send()
	}
	return true
}

// dropDispute ends a dispute that no check can settle.
func (q *Quarantine) dropDispute() {
	q.Provenance.dropDispute()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.disputed = false
}

// record stores which nodes' states differ in a check, and logs an error if any do. The caller holds mu.
func (q *Quarantine) record(v verdict) {
	differed := q.disputed || len(q.divergedNodes) > 0
	q.disputed = v.right == "" && v.differ()
	q.divergedNodes = map[string]bool{}
	if v.right != "" {
		for _, r := range v.reports {
			if r.sum != v.right {
				q.divergedNodes[r.node] = true
			}
		}
	}
	if !differed {
		q.alarmed = time.Time{}
	}
	if (q.disputed || len(q.divergedNodes) > 0) && time.Since(q.alarmed) >= alarmInterval {
		q.alarmed = time.Now()
		q.alarm(v)
	}
}

// alarm logs each node whose digest differs from the right one, or every node's digest in a dispute.
func (q *Quarantine) alarm(v verdict) {
	for _, r := range v.reports {
		switch {
		case q.disputed:
			q.Log.Error("states differ: no majority agrees on a digest", "member", r.node, "index", v.index, "digest", r.sum)
		case r.sum != v.right:
			q.Log.Error("states differ: the node is quarantined", "member", r.node, "index", v.index, "digest", r.sum, "majority", v.right)
		}
	}
}

// Status returns the result of the last divergence check, and the ids of the nodes whose states differed from the
// majority's.
func (q *Quarantine) Status() (c status.Consistency, diverged map[string]bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	disputed := q.disputed || len(q.Provenance.Opponents()) > 0
	return status.Consistency{Checked: q.checked, Agreed: q.agreed, Diverged: q.Replica.Quarantined(), Disputed: disputed}, q.divergedNodes
}

// StatesDiffer reports whether the cluster is disputed, or this node or another is quarantined.
func (q *Quarantine) StatesDiffer() bool {
	c, diverged := q.Status()
	return c.Disputed || c.Diverged || len(diverged) > 0
}
