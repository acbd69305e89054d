package bus

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
)

// ErrLinkDown fails an RPC because there is no working link. The other node may or may not have received the request.
var ErrLinkDown = errors.New("the link broke before the response arrived")

var errNoResponse = errors.New("no response")

// Link is the client side of an RPC connection to another node: it sends requests, and matches the responses to them.
type Link struct {
	conn net.Conn
	Peer Hello // the hello that the other node has sent

	Opened time.Time
	Slots  Slots

	distance distance
	down     chan struct{} // closed when Run has returned

	mu      sync.Mutex
	next    uint64                                    // id of the last request sent
	pending map[uint64]func(answer []byte, err error) // callbacks of the in-flight RPCs, by id; nil once the link is down
}

// newLink takes over a connection on which hellos have been exchanged. The caller must call Run.
func newLink(conn *Conn, peer Hello) *Link {
	conn.queue.start()
	return &Link{conn: conn, Peer: peer, Opened: time.Now(), down: make(chan struct{}), pending: map[uint64]func([]byte, error){}}
}

// Send sends an RPC without waiting for the response. The callback is called once, with the response or an error,
// either on another goroutine or before Send returns. The callback must not block.
func (l *Link) Send(kind byte, payload []byte, then func(answer []byte, err error)) {
	l.mu.Lock()
	if l.pending == nil {
		l.mu.Unlock()
		then(nil, ErrLinkDown)
		return
	}
	l.next++
	id := l.next
	l.pending[id] = then
	l.mu.Unlock()

	sendFrame(l.conn, kind, id, payload) // if the write fails, Run returns and fails all pending RPCs
}

// Call sends an RPC and waits for its response, at most for timeout.
func (l *Link) Call(kind byte, payload []byte, timeout time.Duration) ([]byte, error) {
	return l.CallUntil(nil, kind, payload, timeout)
}

// CallUntil is like Call, but also gives up when stop is closed.
func (l *Link) CallUntil(stop <-chan struct{}, kind byte, payload []byte, timeout time.Duration) ([]byte, error) {
	type result struct {
		answer []byte
		err    error
	}
	done := make(chan result, 1)
	l.Send(kind, payload, func(answer []byte, err error) { done <- result{answer, err} })
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case r := <-done:
		return r.answer, r.err
	case <-stop:
		return nil, fmt.Errorf("%w from %s", errNoResponse, l.Peer.NodeID)
	case <-timer.C:
		return nil, fmt.Errorf("%w from %s within %v", errNoResponse, l.Peer.NodeID, timeout)
	}
}

// Run reads responses and runs their callbacks until the link breaks. It then fails all pending RPCs, and returns the
// reason.
func (l *Link) Run() error {
	defer close(l.down)
	defer l.failPending()
	defer l.Close()
	reader := bufio.NewReaderSize(l.conn, 64<<10)
	for {
		kind, id, payload, err := ReadFrame(reader, nil, maxResponseBytes)
		if err != nil {
			return err
		}
		l.mu.Lock()
		then := l.pending[id]
		delete(l.pending, id)
		l.mu.Unlock()
		if then == nil {
			continue
		}
		if kind == ResponseOK {
			then(payload, nil)
			continue
		}
		text := string(payload)
		then(nil, cmp.Or[error](base.PeerError(text), &Refusal{Text: text}))
	}
}

// failPending fails all unanswered RPCs with ErrLinkDown, and makes later ones fail at once.
func (l *Link) failPending() {
	l.mu.Lock()
	pending := l.pending
	l.pending = nil
	l.mu.Unlock()
	for _, then := range pending {
		then(nil, ErrLinkDown)
	}
}

// Close closes the link's connection, which makes Run return and fail the pending RPCs.
func (l *Link) Close() { l.conn.Close() }

// Done returns a channel that is closed when the link has broken and Run has returned.
func (l *Link) Done() <-chan struct{} { return l.down }

func (l *Link) isDown() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pending == nil
}

// Address returns the link's remote address, which is what the node's name resolved to when it was dialled.
func (l *Link) Address() string { return l.conn.RemoteAddr().String() }

// CallAll sends the same RPC to several nodes concurrently. It yields the responses in the order
// in which they come. It leaves out nodes that answer with an error, or that do not answer before
// ctx ends.
func CallAll(ctx context.Context, links []*Link, kind byte, payload []byte) iter.Seq2[*Link, []byte] {
	return func(yield func(*Link, []byte) bool) {
		type answer struct {
			from    *Link
			payload []byte
			err     error
		}
		answers := make(chan answer, len(links))
		for _, l := range links {
			l.Send(kind, payload, func(payload []byte, err error) { answers <- answer{l, payload, err} })
		}
		for range links {
			select {
			case a := <-answers:
				if a.err == nil && !yield(a.from, a.payload) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}
