package resp

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/fsm"
	"holdfast/internal/routes"
	"holdfast/resp/internal/grant"
)

// inflightQueue holds a connection's in-flight batches: the command batches that it has sent to the Store while it
// keeps reading commands.
//
// Normally a connection waits for each batch before it sends the next. If an application shares one connection among
// its requests, a command then first waits for half a round trip on average, behind other requests' commands. When the
// nodes are distant, such a connection therefore sends each batch of quick commands at once (conn.trySendOverlapped);
// traffic decides when that pays.
//
// The batches travel in one of two ways. In a chain, every command enters the log, reads included, and each request
// names its predecessor. The state machine defers a request if its predecessor was deferred or could still run
// (fsm/machine_chain.go), and once a request is deferred or its batch is refused, the outbox withdraws its successors
// (outbox.Chain). A connection that only reads sends ordinary reads instead, which write no log but may overtake each
// other.
//
//  1. Replies leave in the client's order. Batches are answered from the head of the queue, and the reply to any other
//     command waits for the queue to drain (conn.answer). Otherwise the client would match replies to the wrong
//     commands.
//  2. The queue has either one chain or only reads outside the log (accepts). Otherwise a read that was lost or delayed
//     would be repeated after a later write has run, and would see that write.
//  3. A read outside the log returns the index of the state that it has seen. If that is lower than its predecessor's,
//     or the predecessor's is unknown, its replies are discarded (take). Otherwise the client would see time run
//     backwards.
//  4. Overlapping is only an attempt. If a batch completes with fewer replies than commands, the remaining commands and
//     all later batches have had no effect, and never will. conn.fallBack runs them again, without overlapping. Without
//     that guarantee from the chain, a write would be applied twice. An error, such as UNCERTAIN after a timeout, is
//     different: it is the final answer to the whole batch, which is not repeated.
//  5. The queue is bounded: by maxInflightBatches, by the size that one batch may have, and at an agent by admission.
//     Reads also drop their replies while too many bytes are held. Otherwise one client could take unlimited goroutines
//     and memory.
//  6. If the client seems to be gone, the batches are dropped and the socket is closed at once. Otherwise a client that
//     still reads would take a later reply for a dropped one.
//
// Only the connection's goroutine uses the queue; a batch that completes wakes that goroutine.
//
// TestOverlapChangesNoReply, TestWriteWaitsForUnloggedRead and TestReadThatOvertakesIsRepeated guard this. See
// docs/internals/replication.md#chains.
type inflightQueue struct {
	env  *environment
	sock *socket

	list     []*inflightBatch // the in-flight batches, in the client's order
	commands int              // number of commands in list, including those such as PING whose replies only wait in batch.early
	bytes    int              // total input size of the batches in list
	chain    sendChained      // appends to the chain of the batches in list; nil if list is empty or has reads outside the log
	// minIndex is the log index that the last answered read has seen. The next in-flight read must have seen as much.
	minIndex uint64

	// These fields are nil unless list has reads outside the log.
	heldBytes   *atomic.Int64   // bytes of the replies that completed reads in list hold
	readCtx     context.Context // cancelled when the reads are dropped, so that other clients do not queue behind them
	cancelReads context.CancelFunc
}

// maxInflightBatches bounds the goroutines and messages of one connection. Commands that have to wait for room share
// the next batch.
const maxInflightBatches = 64

// maxSlowInflightBatches replaces maxInflightBatches for batches that read whole collections outside the log, where the
// size of a collection is not checked. At an agent, each such batch occupies a connection to the node.
const maxSlowInflightBatches = 8

// inflightBatch is a command batch that has been sent to the Store, and not yet answered to the client. It shares no
// memory with the connection's input buffer.
type inflightBatch struct {
	batch
	begun time.Time
	use   grant.Use
	route routes.Route

	done    chan struct{} // closed when the batch completes, after replies, index and err are set
	replies []fsm.Reply   // replies to a prefix of the commands; the rest, and all later batches, have had no effect
	index   uint64        // log index of the state that reads outside the log have seen; 0 if unknown
	err     error
}

func (f *inflightBatch) isComplete() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

func (q *inflightQueue) empty() bool { return len(q.list) == 0 }

// accepts reports whether a command batch can be sent behind the current in-flight batches. logged says whether it
// would go through the log, which must be the same for all of them.
func (q *inflightQueue) accepts(b *batch, logged bool) bool {
	cfg := &q.env.cfg
	most := maxInflightBatches
	if !logged && slices.ContainsFunc(b.rows, func(r *row) bool { return r.Flags&fsm.Fast == 0 }) {
		most = maxSlowInflightBatches
	}
	hasRoom := len(q.list) < most && q.commands+b.length() <= cfg.GroupCommands && q.bytes+b.bytes <= cfg.GroupBytes
	return q.empty() || hasRoom && logged == (q.chain != nil)
}

// send sends a copy of a command batch that the queue accepts: through the log, as part of the chain, if logged is set,
// and otherwise as a read. The admission permit is released when the batch completes, and the grant.Use is ended when
// the batch leaves the queue. If the Store does not take the batch, send returns false, and the caller still owns the
// permit and the grant.Use.
func (q *inflightQueue) send(store overlapper, b *batch, logged bool, use grant.Use, permit permit) bool {
	f := &inflightBatch{batch: b.clone(), begun: time.Now(), use: use, done: make(chan struct{})}
	complete := func(replies []fsm.Reply, err error) {
		if q.env.admission != nil { // at an agent, copy the replies, or a client that does not read would pin the node's whole message
			replies = copyReplies(replies)
		}
		f.replies, f.err = replies, err
		permit.release()
		close(f.done)
		q.sock.wake()
	}
	if logged {
		f.route = routes.Chain
		chain := q.chain
		if chain == nil {
			chain = store.Chain(q.sock.ctx)
		}
		if !chain(f.group, complete) {
			return false
		}
		q.chain = chain
	} else {
		f.route = routes.InflightRead
		q.read(store, f, complete)
	}
	q.list = append(q.list, f)
	q.commands += f.length()
	q.bytes += f.bytes
	return true
}

// read runs an in-flight batch of reads outside the log, in a new goroutine. If the replies of other batches already
// hold more than Config.GroupBytes, it discards its own replies, so that conn.fallBack repeats the reads.
func (q *inflightQueue) read(store overlapper, f *inflightBatch, complete func([]fsm.Reply, error)) {
	if q.heldBytes == nil {
		q.heldBytes = new(atomic.Int64)
		q.readCtx, q.cancelReads = context.WithCancel(q.sock.ctx)
	}
	ctx, held, limit := q.readCtx, q.heldBytes, q.env.cfg.GroupBytes
	q.env.wg.Go(func() {
		replies, index, err := store.ReadIndexed(ctx, f.calls, limit)
		own := replyBytes(replies)
		if others := held.Add(own) - own; others > int64(limit) {
			replies = nil
		}
		f.index = index
		complete(replies, err)
	})
}

func replyBytes(replies []fsm.Reply) (bytes int64) {
	for _, reply := range replies {
		bytes += int64(len(reply))
	}
	return bytes
}

// countCompleted returns how many consecutive batches at the head of the queue have completed.
func (q *inflightQueue) countCompleted() (count int) {
	for count < len(q.list) && q.list[count].isComplete() {
		count++
	}
	return count
}

// take removes and returns the oldest in-flight batch, which must have completed. If it is a read that has seen an
// earlier state than its predecessor, its replies are discarded, so that it is repeated.
func (q *inflightQueue) take() *inflightBatch {
	f := q.list[0]
	q.list = slices.Delete(q.list, 0, 1)
	q.commands -= f.length()
	q.bytes -= f.bytes
	f.use.End()
	if q.chain == nil && f.err == nil {
		q.heldBytes.Add(-replyBytes(f.replies))
		if f.index < q.minIndex {
			f.replies = nil
		}
		// if this read's log index is unknown, no later read can be shown to have seen a newer state
		q.minIndex = cmp.Or(f.index, math.MaxUint64)
	}
	if q.empty() {
		q.drop()
	}
	return f
}

// drop removes and returns all in-flight batches, and cancels the reads among them. Their outcomes are ignored.
func (q *inflightQueue) drop() []*inflightBatch {
	dropped := q.list
	for _, f := range dropped {
		f.use.End()
	}
	if q.heldBytes != nil {
		q.cancelReads()
	}
	q.list, q.chain = nil, nil
	q.heldBytes, q.readCtx, q.cancelReads = nil, nil, nil
	q.commands, q.bytes, q.minIndex = 0, 0, 0
	return dropped
}
