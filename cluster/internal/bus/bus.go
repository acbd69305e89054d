// Package bus connects the nodes of a cluster. It knows nothing of the features that use it: other packages register
// their RPCs and their kinds of connections, and a PeerFilter decides which nodes are accepted.
//
// Bus accepts and dials connections, each of which begins with an exchange of Hello messages. Peers keeps a Link, the
// connection for RPCs, to each other node. Address determines where others reach this node.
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
	"holdfast/cluster/internal/idletimeout"
	"holdfast/cluster/peertls"
)

// Bus accepts connections from other nodes on a single port, and dials theirs. Each connection begins with a preamble
// that states its kind, which selects the handler.
type Bus struct {
	Deps

	// The fields filter, handlers and acceptors are set before the bus accepts connections, and are read-only
	// afterwards.
	filter    PeerFilter
	handlers  [256]handler        // RPC handlers, indexed by the kind of RPC
	acceptors map[byte]AcceptFunc // connection handlers, keyed by the kind of connection

	credentials     atomic.Pointer[peertls.Credentials] // current TLS credentials; nil if connections are not encrypted
	unauthenticated unauthenticated                     // accepted connections that have not completed the handshake yet
	longest         base.HighWater                      // size in bytes of the longest message sent since the last TakeLongest

	mu     sync.Mutex
	conns  map[net.Conn]struct{}     // accepted connections whose handler has not returned; empty after Close
	links  map[*inboundLink]struct{} // accepted links, on which this node is serving RPCs
	closed bool
}

// Deps holds the dependencies and settings of a Bus.
type Deps struct {
	*base.Env
	Address *Address
	Socket  net.Listener

	// LoadCredentials, CheckPlain, MaxHandshakes and Connect are the settings Credentials, CheckPlainPeer, MaxHandshakes
	// and Dial of cluster.Config.
	LoadCredentials func() *peertls.Credentials
	CheckPlain      func(conn net.Conn, deadline time.Time) error
	MaxHandshakes   int
	Connect         func(address string, timeout time.Duration) (net.Conn, error)
}

// New returns a Bus, which accepts no connections until Start.
func New(deps Deps) *Bus {
	b := &Bus{Deps: deps, conns: map[net.Conn]struct{}{}, links: map[*inboundLink]struct{}{}}
	b.acceptors = map[byte]AcceptFunc{LinkConn: b.acceptLink, sideConn: b.acceptSide}
	if b.LoadCredentials != nil {
		b.credentials.Store(b.LoadCredentials())
	}
	return b
}

// AcceptFunc takes ownership of an accepted connection after the dialling node's hello has been read, and must ensure
// that it gets closed. refused is the PeerFilter's reason to refuse that node, or nil.
type AcceptFunc func(conn *Conn, theirs Hello, refused error) error

// RegisterConn sets the handler for accepted connections of a kind. It must be called before Start.
func (b *Bus) RegisterConn(kind byte, accept AcceptFunc) { b.acceptors[kind] = accept }

// Start begins to accept connections, subject to the filter, until Close. Nothing may be dialled before Start.
func (b *Bus) Start(filter PeerFilter) {
	b.filter = filter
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
		// Apply the limit on unauthenticated connections before the next Accept, or a burst of connections would
		// exhaust the file descriptors before any of their goroutines runs.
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

// Close stops listening, and closes the accepted connections.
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
		b.filter.HandleExclusion(theirs)
		return b.AnswerHello(conn, theirs, nil)
	}
	refused := b.filter.CheckHello(theirs)
	b.Address.noteAddressOf(theirs)
	if accept := b.acceptors[kind]; accept != nil {
		return accept(conn, theirs, refused)
	}
	conn.Close()
	return refused
}

// greet performs the TLS handshake on an accepted connection, and reads its kind and the dialling node's hello.
func (b *Bus) greet(raw net.Conn) (conn *Conn, kind byte, theirs Hello, err error) {
	idletimeout.SetDeliveryTimeout(raw, b.DeliveryTimeout())
	conn, err = b.secure(raw, true, time.Now().Add(b.Scaled(HelloTimeout)))
	insecure := err != nil
	if err == nil {
		kind, err = readPreamble(conn)
	}
	if err == nil {
		theirs, err = ReadHello(conn)
	}
	if errors.Is(err, peertls.ErrPlain) {
		insecure = true
		io.WriteString(raw, preamble) // a plaintext reply lets the other node report that this one does not use TLS
	}
	if insecure {
		b.LimitedLog.Warn("cluster bus connection refused", "from", raw.RemoteAddr(), "error", err)
		drainRefused(raw)
	}
	raw.SetDeadline(time.Time{})
	return conn, kind, theirs, err
}

// acceptLink answers the hello on an accepted link, and then serves the other node's RPCs until the link breaks.
func (b *Bus) acceptLink(conn *Conn, theirs Hello, refused error) error {
	defer conn.Close()
	if theirs.Boot != b.Boot {
		b.Address.noteLocalAddress(conn)
	}
	if err := b.AnswerHello(conn, theirs, refused); err != nil {
		return err
	}
	if !conn.side {
		b.filter.Introduced(theirs)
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

// EndLinks closes the accepted links of the processes for whose hello the predicate from returns true. A process that
// is still running has to dial again, and then learns that it was replaced.
func (b *Bus) EndLinks(from func(Hello) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for in := range b.links {
		if from(in.peer) {
			in.conn.Close()
		}
	}
}

// AnswerHello sends this node's hello in reply to the other node's. If refused is not nil, the hello carries it as the
// reason for a refusal. AnswerHello returns an error if the other node was refused, or if the write failed.
func (b *Bus) AnswerHello(conn net.Conn, theirs Hello, refused error) error {
	mine := b.filter.Hello(theirs.NodeID)
	if refused != nil {
		mine.Refusal = refused.Error()
	}
	conn.SetWriteDeadline(time.Now().Add(b.Scaled(HelloTimeout)))
	return errors.Join(WriteHello(conn, 0, mine), refused)
}
