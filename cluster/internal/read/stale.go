package read

import (
	"context"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/replica"
	"holdfast/fsm"
	"holdfast/internal/routes"
)

// ReadLocal runs read-only commands on this node's copy, which may be stale, without asking another node. It never returns
// an older state than an earlier ReadLocal at this node has, even before a restart. It therefore does a linearizable Read
// instead while the node is loading, and then until the copy has reached the states that such reads have shown. If that
// fails, the error is base.ErrLoading. A node that is quarantined because its state has diverged also does a Read.
func (r *Reader) ReadLocal(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope) ([]fsm.Reply, error) {
	if r.awaitsSeed() {
		// This node may still lack the backup from which the cluster starts. Fail instead of waiting for it, because
		// the caller may have checked permissions without that backup's ACL users.
		return nil, base.ErrNotFormed
	}
	if !r.Replica.Quarantined() && !r.Replica.Loading() && r.awaitShown(ctx) {
		replies, index, _ := r.readCopy(ctx, r.Clocks.Now(), calls, scope)
		if index != 0 { // otherwise the keys have just been dropped for a snapshot
			r.Routes.Add(routes.StaleRead, len(calls), len(replies))
			return replies, nil
		}
	}
	replies, index, err := r.ReadIndexed(ctx, calls, scope)
	if err == nil && index == 0 { // a leader of an earlier release does not say which state it has read
		point, failure := r.Index.Current(ctx)
		index, err = point.Index, failure
	}
	switch {
	case err == nil:
		r.shown.Raise(index)
		return replies, nil
	case r.Replica.Quarantined(), base.IsUnstorable(err):
		return nil, err
	}
	return nil, base.ErrLoading
}

// shownTimeout is how long a stale read waits for the copy to reach Reader.shown. It covers the delay with which a follower
// learns of a commit.
const shownTimeout = 100 * time.Millisecond

// awaitShown reports whether the copy has reached Reader.shown. It waits briefly if little is missing, because each read that
// goes to the leader raises that mark again, so that under load the copy would never reach it.
func (r *Reader) awaitShown(ctx context.Context) bool {
	shown, applied := r.shown.Load(), r.Machine.Index()
	if applied >= shown || shown-applied > replica.BehindEntries {
		return applied >= shown
	}
	ctx, cancel := context.WithTimeout(ctx, shownTimeout)
	defer cancel()
	return r.Replica.Wait(ctx, shown, 0) == nil
}

// noteShown records that a linearizable read has shown the state at index, if this node is loading or far behind. It ignores
// the usual lag of a follower, or stale reads would wait for the leader all the time, and fail without one.
func (r *Reader) noteShown(index uint64) {
	if r.Replica.Loading() || index > r.Machine.Index()+replica.BehindEntries {
		r.shown.Raise(index)
	}
}

// awaitsSeed reports whether the cluster starts from a backup (the seed) that this node's state may not contain yet.
func (r *Reader) awaitsSeed() bool { return r.Seeded && !r.Replica.Formed() }
