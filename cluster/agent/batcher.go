package agent

import (
	"container/list"
	"context"
	"sync"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// maxCalls limits how many commands of several clients share one message.
const maxCalls = 1024

// bypassAfter is how long a job queues behind a single slow message before a second one may be sent.
const bypassAfter = 10 * time.Millisecond

// batcher combines the commands of a user's clients: those that arrive while the window of in-flight messages is full
// share the next message. Separate goroutines send the messages, so each client can return at its own deadline.
type batcher struct {
	user   *User
	window func() int // returns how many messages may be in flight

	// bypasses allows a second message although the window is 1, once a job has been queued for bypassAfter. One slow
	// message then delays others only briefly, whereas a second message at all times would add to the nodes' work.
	bypasses bool

	// send sends count encoded commands as one message, and returns the replies to a non-empty prefix of those
	// commands.
	send func(ctx context.Context, count int, encoded []byte) (batchResult, error)

	mu      sync.Mutex
	waiting list.List // queue of *job that have not been sent
	running int
	stalled bool // a job has bypassed a message that is still in flight, so later jobs need not wait either
}

// batchResult is a node's answer to the commands of a batcher's message, or one client's part of that answer.
type batchResult struct {
	replies []fsm.Reply
	index   uint64 // log index of the state that reads have seen; 0 if unknown
}

// job holds the commands of one client in a batcher. The commands are an encoded copy, because the client's buffer is
// reused once the client has given up.
type job struct {
	count    int
	encoded  []byte
	deadline time.Time
	place    *list.Element // element in batcher.waiting; nil once the job is sent. batcher.mu guards place and gone.
	gone     bool

	got  batchResult
	err  error
	done chan struct{}
}

// do queues count encoded commands, and returns the replies to a non-empty prefix of them. sent is true if the caller
// has stopped waiting while the commands were in flight, so that they may have run.
func (b *batcher) do(ctx context.Context, count int, encoded []byte) (got batchResult, sent bool, err error) {
	a := b.user.agent
	if ctx.Err() != nil {
		return got, false, a.nodes.timeoutError()
	}
	timer := time.NewTimer(a.config.Timeout)
	defer timer.Stop()
	j := &job{count: count, encoded: encoded, deadline: time.Now().Add(a.config.Timeout), done: make(chan struct{})}
	if b.enqueue(j) && b.bypasses {
		defer time.AfterFunc(bypassAfter, func() { b.bypass(j) }).Stop()
	}
	select {
	case <-j.done:
		return j.got, false, j.err
	case <-timer.C:
		err = a.nodes.timeoutError()
	case <-ctx.Done():
		err = a.nodes.timeoutError()
	case <-b.user.ctx.Done():
		err = outbox.ErrClosed
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	j.gone = true
	if j.place == nil {
		return got, true, err
	}
	b.waiting.Remove(j.place)
	return got, false, err
}

// enqueue adds a job to the queue, and reports whether it waits behind the only message that may be in flight.
func (b *batcher) enqueue(j *job) (behindOne bool) {
	window := b.window()
	b.mu.Lock()
	defer b.mu.Unlock()
	j.place = b.waiting.PushBack(j)
	if b.stalled {
		window = max(window, 2)
	}
	if b.running >= window {
		return window == 1
	}
	b.running++
	go b.run()
	return false
}

// bypass starts a second sender if the job is still queued.
func (b *batcher) bypass(j *job) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if j.place != nil && !j.gone && b.running < 2 {
		b.stalled = true
		b.running++
		go b.run()
	}
}

// run sends batches until the queue is empty. It forms no batch while the agent has no node, so that a client that
// times out meanwhile knows that its commands did not run.
func (b *batcher) run() {
	for {
		// Wait until the agent has a node. The error is ignored: if the ACL user's context has ended, batcher.send
		// fails too.
		b.user.agent.nodes.wait(b.user.ctx)
		batch := b.next()
		if len(batch) == 0 {
			return
		}
		count, encoded, deadline := batch[0].count, batch[0].encoded, batch[0].deadline
		for _, j := range batch[1:] {
			count += j.count
			encoded = append(encoded, j.encoded...)
			if j.deadline.After(deadline) {
				deadline = j.deadline
			}
		}
		ctx, cancel := context.WithDeadline(b.user.ctx, deadline)
		begun := time.Now()
		got, err := b.send(ctx, count, encoded)
		cancel()
		b.answer(batch, got, err, time.Since(begun))
	}
}

// next dequeues the jobs of the next message. If there are none, it decrements running, and the calling goroutine must
// return.
func (b *batcher) next() (batch []*job) {
	b.mu.Lock()
	defer b.mu.Unlock()
	calls, room := maxCalls, b.user.agent.batchBytes()
	for b.waiting.Len() > 0 {
		j := b.waiting.Front().Value.(*job)
		calls -= j.count
		room -= len(j.encoded)
		if len(batch) > 0 && (calls < 0 || room < 0) {
			break
		}
		b.waiting.Remove(j.place)
		j.place = nil
		batch = append(batch, j)
	}
	if len(batch) == 0 {
		b.running--
	}
	return batch
}

// answer distributes the replies or the error to the jobs of a batch. A job that gets no reply, because earlier replies
// used up the size limit, returns to the front of the queue.
func (b *batcher) answer(batch []*job, got batchResult, err error, took time.Duration) {
	replies := got.replies
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stalled = b.stalled && took < bypassAfter
	for _, j := range batch {
		n := min(j.count, len(replies))
		switch {
		case n > 0 || err != nil:
			j.got, j.err = batchResult{replies[:n:n], got.index}, err
			close(j.done)
		case !j.gone:
			j.place = b.waiting.PushFront(j)
		}
		replies = replies[n:]
	}
}
