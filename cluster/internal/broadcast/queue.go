package broadcast

import (
	"slices"
	"sync"

	"holdfast/cluster/status"
)

// queue holds messages until they are sent to all nodes, with one round of RPCs in flight at a time. Messages that arrive
// meanwhile share the next round, because an RPC costs every node several system calls regardless of how many messages it
// carries.
type queue struct {
	// send sends one round and sets the answers. It returns false only if the node has closed meanwhile.
	send func([]*message) (sent bool)

	mu      sync.Mutex
	waiting []*message
	sending bool // whether a goroutine is running sendAll; always true while a message is queued
}

// request holds the messages of one caller, which may be spread over several rounds.
type request struct {
	messages []message
	done     chan struct{} // closed when all messages have their answers
}

// message is a question or a publication on its way to all nodes, with the answers collected so far.
type message struct {
	body    []byte
	at, via status.Position // see Listener; at is zero until it is sent, unless an agent has numbered the message
	answers [][]byte
	request *request
}

func (m *message) endsRequest() bool { return m == &m.request.messages[len(m.request.messages)-1] }

// maxSharedBytes limits the total size of the messages that share one RPC. A longer message gets an RPC of its own.
const maxSharedBytes = 256 << 10

// add queues at least one message. first is the position of the first one if an agent has numbered them.
func (q *queue) add(first status.Position, bodies [][]byte) *request {
	r := &request{messages: make([]message, len(bodies)), done: make(chan struct{})}
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, body := range bodies {
		r.messages[i] = message{body: body, at: first, request: r}
		q.waiting = append(q.waiting, &r.messages[i])
		if first.Source != "" {
			first.Number++
		}
	}
	if !q.sending {
		q.sending = true
		go q.sendAll()
	}
	return r
}

// withdraw removes the messages of a request that are still queued, and reports whether that was all of them.
func (q *queue) withdraw(r *request) (all bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	queued := len(q.waiting)
	q.waiting = slices.DeleteFunc(q.waiting, func(m *message) bool { return m.request == r })
	return queued-len(q.waiting) == len(r.messages)
}

func (q *queue) sendAll() {
	for next := q.take(); len(next) > 0 && q.send(next); next = q.take() {
		for _, m := range next {
			if m.endsRequest() {
				close(m.request.done)
			}
		}
	}
}

// take dequeues the messages for the next round of RPCs. If it returns none, the sending goroutine must exit.
func (q *queue) take() (next []*message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	count, size := 0, 0
	for ; count < len(q.waiting); count++ {
		size += len(q.waiting[count].body)
		if count > 0 && size > maxSharedBytes {
			break
		}
	}
	next, q.waiting = q.waiting[:count:count], q.waiting[count:]
	q.sending = count > 0
	return next
}
