package read

import (
	"context"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// commitSessionReads commits the reads among calls that postpone the end of a session. It comes before their answer, so a crash
// cannot lose a read that a client has seen. Most reads need none: see fsm.Machine.Unseen.
func (r *Reader) commitSessionReads(ctx context.Context, calls []fsm.Call) error {
	if !r.Machine.CountsReads() {
		return nil
	}
	stale := r.Replica.Behind(r.Machine.Index()) || r.Replica.Quarantined()
	requests := r.Machine.Unseen(r.Clocks.Now(), calls, stale)
	for len(requests) > 0 {
		replies, err := r.Outbox.Write(ctx, requests, 0)
		if base.IsUnstorable(err) {
			return nil // reads go on while nothing can be written
		}
		if err != nil {
			return outbox.ErrNoLeader // the client's command has not run
		}
		requests = requests[len(replies):] // the others were deferred
	}
	return nil
}
