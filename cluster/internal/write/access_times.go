package write

import (
	"context"
	"time"

	"holdfast/fsm"
)

// accessInterval is the least time between two messages about the keys that were read.
const accessInterval = 100 * time.Millisecond

// writeAccessTimes writes into the log which keys clients of this node have read, if the policy for a full memory or a
// session policy needs to know it. Reads are not in the log, and all nodes have to delete the same keys.
func (w *Writer) writeAccessTimes() {
	for {
		select {
		case <-w.Machine.ReadsNoted():
		case <-w.Ctx.Done():
			return
		}
		time.Sleep(accessInterval) // others follow
		var requests []fsm.Request
		for _, call := range w.Machine.TakeReads() {
			requests = append(requests, fsm.Request{Calls: []fsm.Call{call}})
		}
		if len(requests) == 0 {
			continue
		}
		ctx, cancel := context.WithTimeout(w.Ctx, w.CommitTimeout)
		w.Outbox.Write(ctx, requests, 0) // if it fails, some keys seem to be used less than they are
		cancel()
	}
}
