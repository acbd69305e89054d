package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// usedInterval is the least time between two messages about the keys that were read.
const usedInterval = 100 * time.Millisecond

// writeUsed writes into the log which keys clients of this node have read, if the policy for a full memory or a
// session policy needs to know it. Reads are not in the log, and all nodes have to delete the same keys.
func (n *Node) writeUsed() {
	for {
		select {
		case <-n.machine.ReadsNoted():
		case <-n.closing:
			return
		}
		time.Sleep(usedInterval) // others follow
		var requests []fsm.Request
		for _, call := range n.machine.TakeReads() {
			requests = append(requests, fsm.Request{Calls: []fsm.Call{call}})
		}
		if len(requests) == 0 {
			continue
		}
		ctx, cancel := context.WithTimeout(n.ctx, n.config.CommitTimeout)
		n.outbox.Write(ctx, requests, 0) // if it fails, some keys seem to be used less than they are
		cancel()
	}
}

// writeSeen commits the reads among calls that postpone the end of a session. It comes before their answer, so a crash
// cannot lose a read that a client has seen. Most reads need none: see fsm.Machine.Unseen.
func (n *Node) writeSeen(ctx context.Context, calls []fsm.Call) error {
	if !n.machine.CountsReads() {
		return nil
	}
	requests := n.machine.Unseen(n.now(), calls, n.behind(n.machine.Index()) || n.quarantine.on())
	for start := time.Now(); len(requests) > 0; {
		replies, err := n.outbox.Write(ctx, requests, 0)
		if errors.Is(err, outbox.ErrDiskFull) {
			return nil // reads go on while nothing can be written
		}
		if err != nil || time.Since(start) > n.config.CommitTimeout && slices.ContainsFunc(replies, fsm.IsPutOff) {
			return ErrNoLeader // the client's command has not run
		}
		for len(replies) > 0 && !fsm.IsPutOff(replies[0]) {
			requests, replies = requests[1:], replies[1:]
		}
	}
	return nil
}

// writeSeenBetweenWrites is writeSeen for the reads of a group that goes into the log without them.
func (n *Node) writeSeenBetweenWrites(ctx context.Context, group []fsm.Request) error {
	if !n.machine.CountsReads() {
		return nil
	}
	var reads []fsm.Call
	for _, r := range group {
		if r.Read {
			reads = append(reads, r.Calls...)
		}
	}
	return n.writeSeen(ctx, reads)
}
