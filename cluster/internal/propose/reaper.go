package propose

import (
	"math/rand/v2"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/fsm"
)

// reaper makes the leader propose an entry whenever a deadline in the keyspace passes. Keys thus expire on time, and at
// the same log index on every node, even if no client accesses them.
//
// If more work is due than an ordinary entry does, as in a mass expiry or a large revoke, the reaper commits entries of
// its own for it. All clients wait for such an entry, so the reaper then pauses in proportion to the time that it took.
type reaper struct {
	*Deps

	wake     base.Signal
	wantReap func()
	commit   func(encode func(at fsm.Millis) []byte) error // Proposer.ProposeAndWait
}

// reapInterval is the minimum time between two entries that only remove expired keys. It limits a stream of expiring
// keys to a hundred entries a second.
const reapInterval = 10 * time.Millisecond

const (
	// pauseFactor is how many times as long as an entry for a backlog took the reaper pauses after it. Clients thus
	// keep three quarters of the time on a machine of any speed.
	pauseFactor = 3
	// maxPause bounds that pause, because an entry can also be slow for other reasons, such as a stalled disk.
	maxPause = 250 * time.Millisecond
)

// schedule makes the reaper recompute its timer from the earliest deadline, if this node leads.
func (r *reaper) schedule() {
	if r.Leader.IsSelf() {
		r.wake.Send()
	}
}

func (r *reaper) run() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var earliest time.Time // when the next entry may be proposed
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
		wait = max(wait, time.Until(earliest))
		if wait > 0 {
			timer.Reset(min(wait, time.Hour))
			continue
		}
		pause := r.reap()
		earliest = time.Now().Add(pause)
		timer.Reset(pause) // check the deadlines again soon, because the entry that removes the expired keys may fail to commit
	}
}

// reap has an entry proposed for the work that is due, and returns how long to pause before the next.
func (r *reaper) reap() (pause time.Duration) {
	if !r.Machine.HasBacklog() {
		r.wantReap()
		return reapInterval
	}
	var began time.Time // set when the entry leaves the queue, because waiting for clients' entries must not lengthen the pause
	err := r.commit(func(at fsm.Millis) []byte {
		began = time.Now()
		return fsm.AppendEntry(nil, at, rand.Uint64(), nil)
	})
	if err != nil {
		return reapInterval
	}
	took := time.Since(began)
	return min(max(pauseFactor*took, reapInterval-took), maxPause)
}
