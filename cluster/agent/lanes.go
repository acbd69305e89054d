package agent

import (
	"container/list"
	"context"
	"sync"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// maxCalls is the most commands of several clients that share one message.
const maxCalls = 1024

// batcher combines the commands of a user's clients: those that arrive while the window of in-flight messages is full
// share the next message. Separate goroutines send the messages, so each client can return at its own deadline.
type lanes struct {
	user *User
	most func() int // returns how many messages may be in flight

	// send sends count encoded commands as one message, and returns the replies to the first of them, at least one.
	send func(ctx context.Context, count int, encoded []byte) (outcome, error)

	mu      sync.Mutex
	waiting list.List // queue of *job that have not been sent
	running int
}

// batchResult is a node's answer to the commands of a batcher's message, or one client's part of that answer.
type outcome struct {
	replies []fsm.Reply
	index   uint64 // log index of the state that reads have seen; 0 if unknown
}

// job holds the commands of one client in a batcher. They are an encoded copy, because the client's buffer is reused
// once the client has given up.
type job struct {
	count    int
	encoded  []byte
	deadline time.Time
	place    *list.Element // the job's element in batcher.waiting; nil once the job is sent. Guarded by batcher.mu, as is gone.
	gone     bool

	got  outcome
	err  error
	done chan struct{}
}

// do queues count encoded commands, and returns the replies to the first of them, at least one. sent is true if the
// caller has stopped waiting while the commands were in flight, so that they may have run.
func (l *lanes) do(ctx context.Context, count int, encoded []byte) (got outcome, sent bool, err error) {
	a := l.user.agent
	if ctx.Err() != nil {
		return got, false, a.nodes.whyLate()
	}
	timer := time.NewTimer(a.config.Timeout)
	defer timer.Stop()
	j := &job{count: count, encoded: encoded, deadline: time.Now().Add(a.config.Timeout), done: make(chan struct{})}
	most := l.most()
	l.mu.Lock()
	j.place = l.waiting.PushBack(j)
	if l.running < most {
		l.running++
		go l.run()
	}
	l.mu.Unlock()
	select {
	case <-j.done:
		return j.got, false, j.err
	case <-timer.C:
		err = a.nodes.whyLate()
	case <-ctx.Done():
		err = a.nodes.whyLate()
	case <-l.user.ctx.Done():
		err = outbox.ErrClosed
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	j.gone = true
	if j.place == nil {
		return got, true, err
	}
	l.waiting.Remove(j.place)
	return got, false, err
}

// run sends batches until the queue is empty. It forms no batch while there is no node, so that a client that times out
// meanwhile knows that its commands did not run.
func (l *lanes) run() {
	for {
		l.user.agent.nodes.wait(l.user.ctx) // ignore the error: if the user has closed, send fails too
		batch := l.next()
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
		ctx, cancel := context.WithDeadline(l.user.ctx, deadline)
		got, err := l.send(ctx, count, encoded)
		cancel()
		l.answer(batch, got, err)
	}
}

// next dequeues the jobs of the next message. If there are none, it decrements running, and the calling goroutine must
// return.
func (l *lanes) next() (batch []*job) {
	l.mu.Lock()
	defer l.mu.Unlock()
	calls, room := maxCalls, l.user.agent.batchBytes()
	for l.waiting.Len() > 0 {
		j := l.waiting.Front().Value.(*job)
		calls -= j.count
		room -= len(j.encoded)
		if len(batch) > 0 && (calls < 0 || room < 0) {
			break
		}
		l.waiting.Remove(j.place)
		j.place = nil
		batch = append(batch, j)
	}
	if len(batch) == 0 {
		l.running--
	}
	return batch
}

// answer distributes the replies or the error to the jobs of a batch. A job that gets no reply, because earlier replies
// used up the size limit, returns to the front of the queue.
func (l *lanes) answer(batch []*job, got outcome, err error) {
	replies := got.replies
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, j := range batch {
		n := min(j.count, len(replies))
		switch {
		case n > 0 || err != nil:
			j.got, j.err = outcome{replies[:n:n], got.index}, err
			close(j.done)
		case !j.gone:
			j.place = l.waiting.PushFront(j)
		}
		replies = replies[n:]
	}
}
