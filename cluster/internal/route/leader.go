// Package route knows where this node's requests go: which node leads, and how far away it is. Package leadership
// reports the changes of leader to it.
package route

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/tick"
	"holdfast/fsm"
)

// Leader tracks which node leads according to raft, notifies other parts of changes, and sends RPCs to that node.
type Leader struct {
	LeaderDeps

	watchers []func() // callbacks registered with OnChange; fixed once raft runs

	mu     sync.Mutex
	leader string          // id of the leader; "" while there is none
	tenure context.Context // cancelled at the next change of leader
	end    context.CancelFunc
	leads  atomic.Bool // whether this node is the leader; readable without mu
}

// LeaderDeps holds the dependencies of a Leader.
type LeaderDeps struct {
	*base.Env
	Bus   *bus.Bus
	Peers *bus.Peers
}

// NewLeader returns a Leader that knows no leader yet.
func NewLeader(deps LeaderDeps) *Leader {
	tenure, end := context.WithCancel(context.Background())
	return &Leader{LeaderDeps: deps, tenure: tenure, end: end}
}

// OnChange registers f to be called after each change of leader. Callbacks run in the order of registration, on the
// goroutine that calls Set, and must not block. OnChange must be called before raft starts.
func (r *Leader) OnChange(f func()) { r.watchers = append(r.watchers, f) }

// Set records the id of the leader, or "" for none. If that is a change, it runs the OnChange callbacks and returns
// true.
func (r *Leader) Set(leader string) bool {
	if !r.replace(leader) {
		return false
	}
	for _, callback := range r.watchers {
		callback()
	}
	return true
}

func (r *Leader) replace(leader string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if leader == r.leader {
		return false
	}
	r.leader = leader
	r.leads.Store(leader == r.NodeID)
	r.end()
	r.tenure, r.end = context.WithCancel(context.Background())
	return true
}

// IsSelf reports whether this node leads, as far as it knows.
func (r *Leader) IsSelf() bool { return r.leads.Load() }

// Current returns the id of the leader ("" if there is none), and a channel that is closed when the leader changes.
func (r *Leader) Current() (leader string, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader, r.tenure.Done()
}

// UntilChange returns a context for waiting on the present leader's work. The context ends at the commit timeout or at
// the next change of leader. Those bounds are needed because a leader whose disk hangs never finishes its work, and its
// raft does not even learn that it was replaced.
func (r *Leader) UntilChange(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, r.CommitTimeout)
	r.mu.Lock()
	defer r.mu.Unlock()
	stop := context.AfterFunc(r.tenure, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// WaitChange waits until changed, a channel from Current, is closed, but at most for d. It returns an error only if ctx
// ends first.
func (r *Leader) WaitChange(ctx context.Context, changed <-chan struct{}, d time.Duration) error {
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

// Supports returns the highest cluster version that the leader's binary can run, or this binary's if there is no link
// to the leader.
func (r *Leader) Supports() fsm.Version {
	leader, _ := r.Current()
	if l := r.Peers.Link(leader); l != nil {
		return l.Peer.Supports()
	}
	return fsm.LatestVersion // this node leads, or there is no link to a leader
}

// WhileLeading calls f once per interval whenever this node leads. It returns when the node closes.
func (r *Leader) WhileLeading(interval time.Duration, f func()) {
	for {
		_, changed := r.Current()
		var next <-chan time.Time
		if r.IsSelf() {
			next = tick.Next(interval)
		}
		select {
		case <-next:
			f()
		case <-changed:
		case <-r.Ctx.Done():
			return
		}
	}
}
