// Package bus connects the nodes of a cluster. It knows no feature: parts register their RPCs and their kinds of
// connections, and a Gate decides who is let in.
//
// Bus accepts and dials connections, Peers keeps a Link to each other node, and Address knows where others reach this
// one.
package bus

import (
	"cmp"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/flow"
	"holdfast/cluster/peertls"
)

// Bus is the one port at which other nodes reach this one. The preamble of a connection says which kind it is.
type Bus struct {
	Deps

	// These are set before Start, and only read after it.
	gate      Gate
	handlers  [256]handler        // by kind of RPC
	acceptors map[byte]AcceptFunc // by kind of connection

	credentials     atomic.Pointer[peertls.Credentials] // nil: connections are not encrypted
	unauthenticated unauthenticated                     // connections that have not proven yet that they are from a node
	longest         base.HighWater                      // see TakeLongest

	mu     sync.Mutex
	conns  map[net.Conn]struct{}     // accepted, and not handed on; empty once closed
	links  map[*inboundLink]struct{} // those of conns that are links
	closed bool
}

// Deps is what a Bus is given.
type Deps struct {
	*base.Env
	Address *Address
	Socket  net.Listener

	// Settings, which cluster.Config describes.
	LoadCredentials func() *peertls.Credentials
	MaxHandshakes   int
	Connect         func(address string, timeout time.Duration) (net.Conn, error)
}

// New returns a Bus.
func New(deps Deps) *Bus {
	b := &Bus{Deps: deps, conns: map[net.Conn]struct{}{}, links: map[*inboundLink]struct{}{}}
	b.acceptors = map[byte]AcceptFunc{LinkConn: b.acceptLink, sideConn: b.acceptSide}
	if b.LoadCredentials != nil {
		b.credentials.Store(b.LoadCredentials())
	}
	return b
}

// AcceptFunc takes over a connection after the hello of the node that has dialled, and sees to it that it is closed. refused is the
// gate's reason to refuse that node, or nil.
type AcceptFunc func(conn *Conn, theirs Hello, refused error) error

// RegisterConn sets who accepts a kind of connection. It must precede Start.
func (b *Bus) RegisterConn(kind byte, accept AcceptFunc) { b.acceptors[kind] = accept }

// Start accepts connections until Close. Nobody may dial before it.
func (b *Bus) Start(gate Gate) {
	b.gate = gate
	go b.run()
	if b.LoadCredentials != nil {
		go b.watchCredentials()
	}
}

func (b *Bus) run() {
	for {
		conn, err := b.Socket.Accept()
		if err != nil {
			if b.IsClosing() {
				return
			}
			b.Log.Warn("bus: accept", "error", err)
			time.Sleep(10 * time.Millisecond)
			continue
		}
		if !b.track(conn) {
			return
		}
		// Counted before the next accept, or a burst would take the descriptors before any goroutine runs.
		greeted := b.unauthenticated.add(conn, cmp.Or(b.MaxHandshakes, MaxUnauthenticated))
		go func() {
			defer b.untrack(conn)
			if err := b.accept(conn, greeted); err != nil {
				b.Log.Debug("bus: connection ended", "from", conn.RemoteAddr(), "error", err)
			}
		}()
	}
}

func (b *Bus) track(conn net.Conn) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		conn.Close()
		return false
	}
	b.conns[conn] = struct{}{}
	return true
}

func (b *Bus) untrack(conn net.Conn) {
	b.mu.Lock()
	delete(b.conns, conn)
	b.mu.Unlock()
}

// Close stops listening, and ends the accepted connections.
func (b *Bus) Close() {
	b.mu.Lock()
	b.closed = true
	conns := b.conns
	b.conns = map[net.Conn]struct{}{}
	b.mu.Unlock()
	b.Socket.Close()
	for conn := range conns {
		conn.Close()
	}
}

func (b *Bus) accept(raw net.Conn, greeted func()) error {
	conn, kind, theirs, err := b.greet(raw)
	greeted()
	if err != nil {
		raw.Close()
		return err
	}

	if theirs.Refusal != "" {
		defer conn.Close()
		b.gate.HeedVerdict(theirs)
		return b.AnswerHello(conn, theirs, nil)
	}
	refused := b.gate.CheckHello(theirs)
	b.Address.noteAddressOf(theirs)
	if accept := b.acceptors[kind]; accept != nil {
		return accept(conn, theirs, refused)
	}
	conn.Close()
	return refused
}

// greet does the handshakes of a new connection, and returns who has connected.
func (b *Bus) greet(raw net.Conn) (conn *Conn, kind byte, theirs Hello, err error) {
	flow.SetDeliveryTimeout(raw, b.DeliveryTimeout())
	raw.SetDeadline(time.Now().Add(b.Scaled(HelloTimeout)))
	conn, err = b.secure(raw, true)
	insecure := err != nil
	if err == nil {
		kind, err = readPreamble(conn)
	}
	if err == nil {
		theirs, err = ReadHello(conn)
	}
	if errors.Is(err, peertls.ErrPlain) {
		insecure = true
		io.WriteString(raw, preamble) // the other node sees that this is no TLS, and can say so
	}
	if insecure {
		b.LimitedLog.Warn("cluster bus connection refused", "from", raw.RemoteAddr(), "error", err)
		hearOut(raw)
	}
	raw.SetDeadline(time.Time{})
	return conn, kind, theirs, err
}

// acceptLink answers the other node's RPCs until the link breaks.
func (b *Bus) acceptLink(conn *Conn, theirs Hello, refused error) error {
	defer conn.Close()
	if theirs.Boot != b.Boot {
		b.Address.noteLocalAddress(conn)
	}
	if err := b.AnswerHello(conn, theirs, refused); err != nil {
		return err
	}
	if !conn.side {
		b.gate.Introduced(theirs)
	}
	conn.queue.start()
	in := &inboundLink{conn: conn, peer: theirs, inboxes: map[byte]*inbox{}}
	b.mu.Lock()
	b.links[in] = struct{}{}
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		delete(b.links, in)
		b.mu.Unlock()
	}()
	return b.serve(in)
}

// EndLinks ends the links from some processes. One that still runs has to introduce itself again, and
// learns that it was replaced.
func (b *Bus) EndLinks(from func(Hello) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for in := range b.links {
		if from(in.peer) {
			in.conn.Close()
		}
	}
}

// AnswerHello returns an error if the other node was refused, or could not be answered.
func (b *Bus) AnswerHello(conn net.Conn, theirs Hello, refused error) error {
	mine := b.gate.Hello(theirs.NodeID)
	if refused != nil {
		mine.Refusal = refused.Error()
	}
	conn.SetWriteDeadline(time.Now().Add(b.Scaled(HelloTimeout)))
	return errors.Join(WriteHello(conn, 0, mine), refused)
}
