package agent

import (
	"context"
	"strings"
	"sync"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// publishes are messages that wait to be sent. Only one question with some of them is on its way at a time, and it
// is repeated until a node has answered. So every node gets them in their order, and can leave out those that it
// has had.
type publishes struct {
	mu      sync.Mutex
	waiting []*publish
	sending bool
	last    uint64 // number of the last message sent
}

// publish has the messages of one client. They stay together in one question.
type publish struct {
	calls   []fsm.Call
	bytes   int // of the channels and the messages
	replies []fsm.Reply
	err     error
	done    chan struct{}
}

// Publish runs PUBLISH and SPUBLISH commands in their order, and returns a reply to each.
func (u *User) Publish(ctx context.Context, calls []fsm.Call) ([]fsm.Reply, error) {
	p := &publish{calls: calls, done: make(chan struct{})}
	for _, call := range calls {
		p.bytes += len(call.Args[1]) + len(call.Args[2])
	}
	q := &u.publishes
	q.mu.Lock()
	q.waiting = append(q.waiting, p)
	idle := !q.sending
	q.sending = true
	q.mu.Unlock()
	if idle {
		u.sendPublishes()
	}
	<-p.done
	return p.replies, p.err
}

// sendPublishes sends the next messages. If more wait after that, another goroutine goes on, because the caller
// has to answer its own client.
func (u *User) sendPublishes() {
	q := &u.publishes
	q.mu.Lock()
	taken, count, size := 0, 0, 0
	for _, p := range q.waiting {
		if taken > 0 && (count+len(p.calls) > maxCalls || size+p.bytes > maxBatchBytes) {
			break
		}
		taken, count, size = taken+1, count+len(p.calls), size+p.bytes
	}
	batch := q.waiting[:taken:taken]
	q.waiting = q.waiting[taken:]
	q.mu.Unlock()

	var e wire.Encoder
	e.Bytes(u.publisher)
	e.Uint(q.last + 1)
	e.Uint(uint64(count))
	for _, p := range batch {
		for _, call := range p.calls {
			e.Bool(strings.EqualFold(string(call.Args[0]), "spublish"))
			e.Bytes(call.Args[1])
			e.Bytes(call.Args[2])
		}
	}
	q.last += uint64(count)
	answer, err := u.ask(u.ctx, "PUBLISH", e.Buf)
	d := wire.Decoder{Buf: answer}
	replies := fsm.ReadReplies(&d)
	if err == nil && len(replies) != count {
		err = wire.ErrMalformed
	}
	for _, p := range batch {
		if p.err = err; err == nil {
			p.replies, replies = replies[:len(p.calls)], replies[len(p.calls):]
		}
		close(p.done)
	}

	q.mu.Lock()
	q.sending = len(q.waiting) > 0
	more := q.sending
	q.mu.Unlock()
	if more {
		go u.sendPublishes()
	}
}
