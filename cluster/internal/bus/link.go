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

// ErrLinkDown ends an RPC that the other node may or may not have got.
var ErrLinkDown = errors.New("the link broke before the response arrived")

var errNoResponse = errors.New("no response")

// Link is the side that asks.
type Link struct {
	conn net.Conn
	Peer Hello // what the other side has said of itself

	Opened time.Time
	Slots  Slots

	distance distance
	down     chan struct{} // closed when run has returned

	mu      sync.Mutex
	next    uint64                                    // the id of the last request
	pending map[uint64]func(answer []byte, err error) // nil once the link is down
}

// newLink takes over a connection on which hellos have been exchanged. The caller has to call run.
func newLink(conn *Conn, peer Hello) *Link {
	conn.queue.start()
	return &Link{conn: conn, Peer: peer, Opened: time.Now(), down: make(chan struct{}), pending: map[uint64]func([]byte, error){}}
}

// Send sends an RPC. then is called once, with the answer or with the reason why there is none.
// That may be in another goroutine, or before send returns. then must not block.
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

	sendFrame(l.conn, kind, id, payload) // if this fails, run ends, and then all pending RPCs fail
}

// Call is send for a goroutine that waits, at most for timeout.
func (l *Link) Call(kind byte, payload []byte, timeout time.Duration) ([]byte, error) {
	return l.CallUntil(nil, kind, payload, timeout)
}

// CallUntil is a Call that also gives up when stop is closed.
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

// Run reads answers until the link breaks. Then all pending RPCs fail, and run returns the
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

// failPending ends the RPCs that have no answer, and makes later ones fail at once.
func (l *Link) failPending() {
	l.mu.Lock()
	pending := l.pending
	l.pending = nil
	l.mu.Unlock()
	for _, then := range pending {
		then(nil, ErrLinkDown)
	}
}

// Close breaks the link.
func (l *Link) Close() { l.conn.Close() }

// Done is closed when the link has broken.
func (l *Link) Done() <-chan struct{} { return l.down }

func (l *Link) isDown() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pending == nil
}

// Address returns where the link leads: the address behind the node's name when it was dialled.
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
