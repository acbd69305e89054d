package write

import (
	"context"
	"time"

	"holdfast/fsm"
)

// accessInterval is the minimum time between two writes that replicate which keys were read.
const accessInterval = 100 * time.Millisecond

// writeAccessTimes replicates which keys this node's clients have read, if the eviction policy or a session policy
// depends on that. Reads are not in the log, yet all nodes must delete the same keys. It runs until the node closes.
func (w *Writer) writeAccessTimes() {
	for {
		select {
		case <-w.Machine.ReadsNoted():
		case <-w.Ctx.Done():
			return
		}
		time.Sleep(accessInterval) // let further reads accumulate, so that they share one write
		requests := fsm.RequestsOf(w.Machine.TakeReads())
		if len(requests) == 0 {
			continue
		}
		ctx, cancel := context.WithTimeout(w.Ctx, w.CommitTimeout)
		w.Outbox.Write(ctx, requests, 0) // errors are ignored: some keys then look less used than they are, until their next read
		cancel()
	}
}
