package bus

import (
	"errors"
	"sync"
)

// inbox queues the RPCs of one kind from one link, and handles them in order on a separate goroutine. The goroutine
// that reads the link must not handle them, because the RPCs of reads and writes would wait behind them. A goroutine
// per RPC would not do either:
//
//   - Broadcasts must keep their order. Each can take long, since the receiving node matches it against the patterns
//     that its clients have subscribed to.
//   - Goroutines would pile up while a system call hangs on a disk or a script holds the keyspace, because the other
//     nodes keep asking.
type inbox struct {
	mu      sync.Mutex
	waiting []inboxRPC // queued RPCs, in arrival order
	bytes   int        // memory accounted to the queued RPCs
	running bool       // whether a goroutine is handling the queue
}

type inboxRPC struct {
	bytes  int
	answer func()
}

// rpcBytes is the memory accounted to a queued RPC in addition to its payload.
const rpcBytes = 256

var errInboxFull = errors.New("this node's queue of messages is full")

// add queues an RPC without blocking; another goroutine calls answer in queue order. It fails if the inbox holds more
// than maxQueueBytes, the same limit as for the sender's queue: see queuedConn.
func (b *inbox) add(payloadBytes int, answer func()) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytes > maxQueueBytes {
		return errInboxFull
	}
	q := inboxRPC{payloadBytes + rpcBytes, answer}
	b.waiting = append(b.waiting, q)
	b.bytes += q.bytes
	if !b.running {
		b.running = true
		go b.run()
	}
	return nil
}

func (b *inbox) run() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.waiting) > 0 {
		q := b.waiting[0]
		b.waiting[0] = inboxRPC{}
		b.waiting = b.waiting[1:]
		b.bytes -= q.bytes
		b.mu.Unlock()
		q.answer()
		b.mu.Lock()
	}
	b.running = false
}
