package cluster

import (
	"time"
)

// reapInterval is the least time between two entries that only remove expired keys. It limits a
// stream of expiring keys to a hundred entries a second.
const reapInterval = 10 * time.Millisecond

// reaper makes the leader propose an entry whenever a deadline passes. So keys vanish on time, and
// at the same index on every node, even if no client asks for them.
type reaper struct {
	n    *Node
	wake signal
}

func newReaper(n *Node) *reaper { return &reaper{n: n, wake: newSignal()} }

// schedule makes the reaper look at the earliest deadline again.
func (r *reaper) schedule() {
	if r.n.leader.isSelf() {
		r.wake.send()
	}
}

func (r *reaper) run() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var last time.Time
	for {
		select {
		case <-r.wake:
		case <-timer.C:
		case <-r.n.closing:
			return
		}
		deadline, ok := r.n.machine.NextDeadline()
		if !ok || !r.n.leader.isSelf() {
			continue
		}
		wait := time.Duration(deadline-max(r.n.now(), r.n.machine.Clock())) * time.Millisecond
		wait = max(wait, reapInterval-time.Since(last))
		if wait > 0 {
			timer.Reset(min(wait, time.Hour))
			continue
		}
		last = time.Now()
		r.n.proposer.wantReap()
		timer.Reset(reapInterval) // the entry may fail: look again
	}
}
