package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/tick"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// leaderTracker knows which node leads, according to raft. Requests go there.
type leaderTracker struct {
	self string

	mu      sync.Mutex
	leader  string        // "" while there is none
	changed chan struct{} // closed at the next change
	leads   atomic.Bool   // leader == self
}

func newLeaderTracker(self string) *leaderTracker {
	return &leaderTracker{self: self, changed: make(chan struct{})}
}

// set records the leader, and reports whether it is another one.
func (r *leaderTracker) set(leader string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if leader == r.leader {
		return false
	}
	r.leader = leader
	r.leads.Store(leader == r.self)
	close(r.changed)
	r.changed = make(chan struct{})
	return true
}

// isSelf reports whether this node leads, as far as it knows.
func (r *leaderTracker) isSelf() bool { return r.leads.Load() }

// current returns the leader, and a channel that is closed when the leader changes.
func (r *leaderTracker) current() (leader string, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader, r.changed
}

// waitChange returns when changed is closed, which comes from current, or after d. It returns an
// error if ctx ends first.
func (r *leaderTracker) waitChange(ctx context.Context, changed <-chan struct{}, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// watchLeader follows the changes of leader for as long as the node runs.
func (n *Node) watchLeader(r *raft.Raft, observations <-chan raft.Observation) {
	for {
		select {
		case <-observations:
		case <-tick.Next(100 * time.Millisecond): // an observation may have been dropped
		case <-n.closing:
			return
		}
		n.followLeader(r)
	}
}

func (n *Node) followLeader(r *raft.Raft) {
	known := n.knownLeader(r)
	if known.leader == n.identity.NodeID && n.quarantine.on() {
		known.leader = ""
		n.quarantine.handOver()
	}
	if !n.leader.set(known.leader) {
		return
	}
	elected := n.history.Follow(known.leader, known.term, time.Now())
	n.log.Info("leader", "leader", known.leader, "term", known.term)
	n.sender.reset()
	n.readIndexes.abort(time.Now(), errNotLeader)
	n.outbox.Resend(0)
	n.proposer.wake.send()
	n.sender.wake.send()
	n.reaper.schedule()
	n.history.record(elected...)
}

// knownLeader returns the leader according to raft. While raft waits for a stalled disk, it returns
// the leader that other nodes have reported.
func (n *Node) knownLeader(r *raft.Raft) leadership {
	if other := n.diskMonitor.otherLeader.Load(); other != nil {
		return *other
	}
	_, leader := r.LeaderWithID()
	if refused := n.fork.Load(); refused != nil && refused.leader == string(leader) {
		leader = "" // raft remembers it until its heartbeats are overdue
	}
	return leadership{string(leader), r.CurrentTerm()}
}

// leaderSupports returns the highest cluster version that the leader's program can run.
func (n *Node) leaderSupports() fsm.Version {
	leader, _ := n.leader.current()
	if l := n.peers.link(leader); l != nil {
		return l.peer.supports()
	}
	return fsm.LatestVersion // this node leads, or the leader is not known
}

type leadership struct {
	leader string
	term   uint64
}

func (l leadership) encode() []byte {
	var e wire.Encoder
	e.String(l.leader)
	e.Uint(l.term)
	return e.Buf
}
