package snapshot

import (
	"context"
	"math/rand/v2"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// All nodes apply the same log, so their snapshots would be due at the same moment, and no quorum would have an idle
// disk. Nodes therefore take turns with large snapshots, and each pauses its writing so that the log has the disk for
// half of the time.

// largeSnapshot is the size in bytes from which nodes take turns with snapshots, and pause while writing them. A
// smaller snapshot is written within a fraction of a second.
const largeSnapshot = 32 << 20

// needsTurn reports whether a snapshot that is due must wait until no other node is taking one. It turns false once the
// log has grown to twice the size at which the snapshot became due, so a peer whose disk hangs cannot make this node's
// log grow without bound.
func (s *Scheduler) needsTurn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size >= largeSnapshot && !s.logHasGrown(2)
}

// claimTurn reports whether this node may take a snapshot now, because no other voter that responds is taking one. A
// node sets Scheduler.claimed before it asks the other voters, so of two nodes that ask at the same time at least one
// sees the other's claim. After a true result, the caller must clear Scheduler.claimed.
func (s *Scheduler) claimTurn() bool {
	time.Sleep(rand.N(snapshotInterval)) // random delay, so that two nodes that have collided do not collide again
	s.claimed.Store(true)
	ctx, cancel := context.WithTimeout(s.Ctx, s.Scaled(bus.QueryTimeout))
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

// maxSyncPause bounds the pause after one fsync of a snapshot, since a stalled fsync says little about the next.
const maxSyncPause = time.Second

// pace is called after each fsync of a snapshot, with the bytes written so far and the duration of the fsync. Beyond
// largeSnapshot, it pauses for that duration, so a slow disk gets longer pauses. A node that is short of memory does
// not pause, because the snapshot keeps old values alive.
func (s *Scheduler) pace(written int64, fsync time.Duration) {
	if written > largeSnapshot && !s.MemoryShort() && !s.IsClosing() {
		time.Sleep(min(fsync, maxSyncPause))
	}
}
