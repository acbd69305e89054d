package read

import (
	"context"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// commitSessionReads commits log entries for those calls that, by reading a session, postpone its end or its
// eviction under a session policy. It runs before the calls are answered, so once a client has the reply to a read, a
// crash cannot lose that read's effect. Most reads need no entry, and a large one needs many, each of which has the
// whole commit timeout: see fsm.Machine.Unseen.
func (r *Reader) commitSessionReads(ctx context.Context, calls []fsm.Call) error {
	if !r.Machine.CountsReads() {
		return nil
	}
	stale := r.Replica.Behind(r.Machine.Index()) || r.Replica.Quarantined()
	for group := range r.Machine.Unseen(r.Clocks.Now(), calls, stale) {
		err := r.commitAll(ctx, group)
		if base.IsUnstorable(err) {
			return nil // skip extending the sessions, because reads must keep working while no writes can be stored
		}
		if err != nil {
			return outbox.ErrNoLeader // never ErrUncertain, because the client's own command has not run
		}
	}
	return nil
}

// commitAll writes a group of requests, and resubmits those that are deferred.
func (r *Reader) commitAll(ctx context.Context, group []fsm.Request) error {
	for len(group) > 0 {
		replies, err := r.Outbox.Write(ctx, group, 0)
		if err != nil {
			return err
		}
		group = group[len(replies):]
	}
	return nil
}
