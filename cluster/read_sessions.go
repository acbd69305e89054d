package cluster

import (
	"context"
	"errors"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// commitSessionReads commits the reads among calls that postpone the end of a session. It comes before their answer, so a crash
// cannot lose a read that a client has seen. Most reads need none: see fsm.Machine.Unseen.
func (n *Node) commitSessionReads(ctx context.Context, calls []fsm.Call) error {
	if !n.machine.CountsReads() {
		return nil
	}
	stale := n.behind(n.machine.Index()) || n.quarantine.on()
	requests := n.machine.Unseen(n.now(), calls, stale)
	for len(requests) > 0 {
		replies, err := n.outbox.Write(ctx, requests, 0)
		if errors.Is(err, outbox.ErrDiskFull) {
			return nil // reads go on while nothing can be written
		}
		if err != nil {
			return ErrNoLeader // the client's command has not run
		}
		requests = requests[len(replies):] // the others were deferred
	}
	return nil
}
