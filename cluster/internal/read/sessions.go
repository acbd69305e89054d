package read

import (
	"context"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// commitSessionReads commits a log entry for those calls that, by reading a session, postpone its end or its
// eviction under a session policy. It runs before the calls are answered, so once a client has the reply to a read, a
// crash cannot lose that read's effect. Most reads need no entry: see fsm.Machine.Unseen.
func (r *Reader) commitSessionReads(ctx context.Context, calls []fsm.Call) error {
	if !r.Machine.CountsReads() {
		return nil
	}
	stale := r.Replica.Behind(r.Machine.Index()) || r.Replica.Quarantined()
	requests := r.Machine.Unseen(r.Clocks.Now(), calls, stale)
	for len(requests) > 0 {
		replies, err := r.Outbox.Write(ctx, requests, 0)
		if base.IsUnstorable(err) {
			return nil // skip extending the sessions, because reads must keep working while no writes can be stored
		}
		if err != nil {
			return outbox.ErrNoLeader // never ErrUncertain, because the client's own command has not run
		}
		requests = requests[len(replies):] // resubmit the remaining requests, which were deferred
	}
	return nil
}
