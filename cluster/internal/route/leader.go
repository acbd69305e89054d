// Package route knows where this node's requests go: which node leads, and how far away it is. Package leadership keeps
// that current.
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

// Leader knows which node leads, according to raft. Requests go there.
type Leader struct {
	LeaderDeps

	watchers []func() // do not change once raft runs

	mu     sync.Mutex
	leader string          // "" while there is none
	tenure context.Context // ends at the next change
	end    context.CancelFunc
	leads  atomic.Bool // leader == NodeID
}

// LeaderDeps is what a Leader is given.
type LeaderDeps struct {
	*base.Env
	Bus   *bus.Bus
	Peers *bus.Peers
}

// NewLeader returns a Leader.
func NewLeader(deps LeaderDeps) *Leader {
	tenure, end := context.WithCancel(context.Background())
	return &Leader{LeaderDeps: deps, tenure: tenure, end: end}
}

// OnChange has f called after each change of leader, by the goroutine that has noticed it, in the order of registration.
// It must precede the start of raft, and f must not block.
func (r *Leader) OnChange(f func()) { r.watchers = append(r.watchers, f) }

// Set records the leader, and reports whether it is another one.
func (r *Leader) Set(leader string) bool {
	if !r.replace(leader) {
		return false
	}
	for _, tell := range r.watchers {
		tell()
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

// Current returns the leader, and a channel that is closed when the leader changes.
func (r *Leader) Current() (leader string, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader, r.tenure.Done()
}

// UntilChange bounds a wait for the present leader's work by the commit timeout and by the next change. A leader whose disk hangs
// never finishes that work, and its raft does not even learn that it was replaced.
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

// WaitChange returns when changed is closed, which comes from Current, or after d. It returns an
// error if ctx ends first.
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

// Supports returns the highest cluster version that the leader's program can run.
func (r *Leader) Supports() fsm.Version {
	leader, _ := r.Current()
	if l := r.Peers.Link(leader); l != nil {
		return l.Peer.Supports()
	}
	return fsm.LatestVersion // this node leads, or the leader is not known
}

// WhileLeading calls f at an interval whenever this node leads. It returns when the node closes.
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
