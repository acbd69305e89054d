package snapshot

import (
	"context"
	"math/rand/v2"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// All nodes apply the same log, so their snapshots would be due at the same moment, and no quorum would have a quiet disk. Nodes
// therefore take turns with large snapshots, and each leaves its disk to the log for half of the time.

// largeSnapshot is the size from which that is worth the delay. A smaller one is written within a fraction of a second.
const largeSnapshot = 32 << 20

// needsTurn reports whether a snapshot that is due has to wait for those of other nodes. It waits no longer than one of a node that
// is behind, so a peer whose disk hangs cannot make this node's log grow.
func (s *Scheduler) needsTurn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	applied := s.effort.Load() - s.effortThen
	return s.size >= largeSnapshot && applied < 2*s.enough()
}

// claimTurn reports whether no other node that answers takes a snapshot now. A node claims before it asks, so of two that ask at
// the same time at least one sees the other. After true, the caller ends the claim.
func (s *Scheduler) claimTurn() bool {
	time.Sleep(rand.N(snapshotInterval)) // two that have seen each other must not meet again
	s.claimed.Store(true)
	ctx, cancel := context.WithTimeout(s.Ctx, s.Scaled(bus.ProbeTimeout))
	defer cancel()
	others, _ := s.Group.OtherVoters()
	for _, answer := range bus.CallAll(ctx, s.Peers.Links(others), rpc.Snapshotting, nil) {
		fields := wire.Decoder{Buf: answer}
		if fields.Bool() {
			s.claimed.Store(false)
			return false
		}
	}
	return true
}

func (s *Scheduler) handleSnapshotting(*wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) {
		var e wire.Encoder
		e.Bool(s.claimed.Load() || s.holdsSnapshot.Load())
		return e.Buf, nil
	}
}

// longestPace bounds a pause, since an fsync that has stalled says little about the next.
const longestPace = time.Second

// pace is called after each fsync of a snapshot that has written so many bytes. It pauses for as long as that has taken, so a slow
// disk gets longer pauses. A node that is short of memory hurries instead, because the snapshot keeps old values alive.
func (s *Scheduler) pace(written int64, fsync time.Duration) {
	if written > largeSnapshot && !s.MemoryShort() && !s.IsClosing() {
		time.Sleep(min(fsync, longestPace))
	}
}
