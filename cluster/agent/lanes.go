package agent

import (
	"container/list"
	"context"
	"sync"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// maxCalls is how many commands of several clients share a message.
const maxCalls = 1024

// lanes batches the commands of a user's clients: those that arrive while messages are on their way share the next one. No
// client carries a batch itself, so each can leave at its own deadline.
type lanes struct {
	user *User
	most func() int // messages on their way at a time

	// send returns the replies to the first commands of a message, at least to one.
	send func(ctx context.Context, count int, encoded []byte) (outcome, error)

	mu      sync.Mutex
	waiting list.List // of *job
	running int
}

// outcome is a node's answer to some commands.
type outcome struct {
	replies []fsm.Reply
	index   uint64 // of the state that reads have seen; 0 if unknown
}

// job has the commands of one client. They are encoded, because the client's buffer is reused once it has left.
type job struct {
	count    int
	encoded  []byte
	deadline time.Time
	place    *list.Element // in waiting; nil once it is sent or its client has left. Guarded by lanes.mu, like gone
	gone     bool

	got  outcome
	err  error
	done chan struct{}
}

// do returns the replies to the first of count commands, at least to one. sent is as for retry.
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

// run sends batches until none is left. It forms none while there is no node, so that their clients know that they did not run.
func (l *lanes) run() {
	for {
		l.user.agent.nodes.wait(l.user.ctx) // send reports the end of the user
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

// next takes the jobs of the next message. Without any, it counts the lane out.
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

// answer hands out the replies. A job that gets none, because those before it were long, waits again.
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
