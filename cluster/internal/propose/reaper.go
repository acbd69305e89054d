package propose

import (
	"time"

	"holdfast/cluster/internal/base"
)

// reaper makes the leader propose an entry whenever a deadline in the keyspace passes. Keys thus expire on time, and at
// the same log index on every node, even if no client accesses them.
type reaper struct {
	*Deps

	wake     base.Signal
	wantReap func()
}

// reapInterval is the minimum time between two entries that only remove expired keys. It limits a stream of expiring
// keys to a hundred entries a second.
const reapInterval = 10 * time.Millisecond

// schedule makes the reaper recompute its timer from the earliest deadline, if this node leads.
func (r *reaper) schedule() {
	if r.Leader.IsSelf() {
		r.wake.Send()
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
		case <-r.Ctx.Done():
			return
		}
		deadline, ok := r.Machine.NextDeadline()
		if !ok || !r.Leader.IsSelf() {
			continue
		}
		wait := time.Duration(deadline-max(r.Clocks.Now(), r.Machine.Clock())) * time.Millisecond
		wait = max(wait, reapInterval-time.Since(last))
		if wait > 0 {
			timer.Reset(min(wait, time.Hour))
			continue
		}
		last = time.Now()
		r.wantReap()
		timer.Reset(reapInterval) // check the deadlines again soon, because the entry that removes the expired keys may fail to commit
	}
}
