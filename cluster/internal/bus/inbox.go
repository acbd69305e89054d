package bus

import (
	"errors"
	"sync"
)

// inbox answers the RPCs of one kind from one link, one after the other. The goroutine that reads the link must not do that,
// because the RPCs of reads and writes would wait behind them. A goroutine for each RPC would not do either:
//
//   - Broadcasts must keep their order. Each can take long, since the listener compares it with the patterns of its clients.
//   - A system call on a hung disk holds a thread, and a script holds the keyspace, while the other nodes keep asking.
type inbox struct {
	mu      sync.Mutex
	waiting []inboxRPC // in the order in which they came
	bytes   int        // of those that wait
	running bool       // a goroutine answers them
}

type inboxRPC struct {
	bytes  int
	answer func()
}

// rpcBytes is what an RPC takes in the inbox beside its payload.
const rpcBytes = 256

var errInboxFull = errors.New("this node's queue of messages is full")

// add queues an RPC, and does not block. Another goroutine calls answer, in the order of the queue. The limit is
// the same as that of the sender's queue: see queuedConn.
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
