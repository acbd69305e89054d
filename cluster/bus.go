package cluster

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/lograte"
	"holdfast/cluster/peertls"
)

// bus is the one port at which other nodes reach this one. It serves raft's connections, links, and
// transfers of the state. The preamble says which of them a connection is.
type bus struct {
	n        *Node
	listener net.Listener
	raft     chan net.Conn // accepted for raft's transport

	mu     sync.Mutex
	conns  map[net.Conn]struct{}
	raftOf map[uint64]*raftConns // by the boot id of the process that dialled
	links  map[*inboundLink]struct{}
	closed bool

	unauthenticated unauthenticated // connections that have not proven yet that they are from a node
	log             *slog.Logger    // for what anybody on the network can cause
}

// raftConns are raft's open connections from one process.
type raftConns struct {
	count int
	ended chan struct{} // closed when none is left
}

func openBus(n *Node) (*bus, error) {
	listener, err := n.config.Listen(n.config.Bus)
	if err != nil {
		return nil, fmt.Errorf("listen for the other nodes on %s: %w", n.config.Bus, err)
	}
	return &bus{n: n, listener: listener, log: lograte.Limit(n.log), raft: make(chan net.Conn), conns: map[net.Conn]struct{}{}, raftOf: map[uint64]*raftConns{}, links: map[*inboundLink]struct{}{}}, nil
}

func (b *bus) run() {
	for {
		conn, err := b.listener.Accept()
		if err != nil {
			if b.n.isClosing() {
				return
			}
			b.n.log.Warn("bus: accept", "error", err)
			time.Sleep(10 * time.Millisecond)
			continue
		}
		if !b.track(conn) {
			return
		}
		go func() {
			defer b.untrack(conn)
			if err := b.accept(conn); err != nil {
				b.n.log.Debug("bus: connection ended", "from", conn.RemoteAddr(), "error", err)
			}
		}()
	}
}

func (b *bus) track(conn net.Conn) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		conn.Close()
		return false
	}
	b.conns[conn] = struct{}{}
	return true
}

func (b *bus) untrack(conn net.Conn) {
	b.mu.Lock()
	delete(b.conns, conn)
	b.mu.Unlock()
}

func (b *bus) close() {
	b.mu.Lock()
	b.closed = true
	conns := b.conns
	b.conns = map[net.Conn]struct{}{}
	b.mu.Unlock()
	b.listener.Close()
	for conn := range conns {
		conn.Close()
	}
}

func (b *bus) accept(raw net.Conn) error {
	conn, kind, theirs, err := b.greet(raw)
	if err != nil {
		raw.Close()
		return err
	}

	refused := b.n.checkHello(theirs)
	switch {
	case kind == linkConn:
		return b.acceptLink(conn, theirs, refused)
	case kind == stateConn:
		return b.acceptState(conn, theirs, refused)
	case kind == entriesConn:
		return b.acceptEntries(conn, theirs, refused)
	case kind == raftConn && refused == nil:
		return b.acceptRaft(conn, theirs)
	}
	conn.Close()
	return refused
}

// greet does the handshakes of a new connection, and returns who has connected. Until then the
// connection counts against maxUnauthenticated.
func (b *bus) greet(raw net.Conn) (conn *busConn, kind byte, theirs hello, err error) {
	defer b.unauthenticated.add(raw)()
	setDeliveryTimeout(raw, b.n.deliveryTimeout())
	raw.SetDeadline(time.Now().Add(helloTimeout))
	conn, err = b.n.secure(raw, true)
	insecure := err != nil
	if err == nil {
		kind, err = readPreamble(conn)
	}
	if err == nil {
		theirs, err = readHello(conn)
	}
	if errors.Is(err, peertls.ErrPlain) {
		insecure = true
		io.WriteString(raw, preamble) // the other node sees that this is no TLS, and can say so
	}
	if insecure {
		b.log.Warn("a connection between nodes was refused", "from", raw.RemoteAddr(), "error", err)
		hearOut(raw)
	}
	raw.SetDeadline(time.Time{})
	return conn, kind, theirs, err
}

// acceptLink answers the other node's questions until the link breaks.
func (b *bus) acceptLink(conn *busConn, theirs hello, refused error) error {
	defer conn.Close()
	if theirs.Boot != b.n.boot {
		b.n.formation.noteLocalAddress(conn)
	}
	if err := b.answerHello(conn, theirs, refused); err != nil {
		return err
	}
	b.n.peers.introduced(theirs)
	conn.queue.start()
	in := &inboundLink{conn: conn, peer: theirs}
	b.mu.Lock()
	b.links[in] = struct{}{}
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		delete(b.links, in)
		b.mu.Unlock()
	}()
	return in.serve(func(kind byte, id uint64, payload []byte) { b.n.handle(in, kind, id, payload) })
}

// endLinks ends the links from earlier processes of a node. If one of them still runs, it has to introduce itself
// again, and learns that it was replaced.
func (b *bus) endLinks(h hello) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for in := range b.links {
		if in.peer.NodeID == h.NodeID && in.peer.Boot != h.Boot {
			in.conn.Close()
		}
	}
}

func (b *bus) acceptState(conn net.Conn, theirs hello, refused error) error {
	defer conn.Close()
	if refused == nil {
		refused = b.n.refuseState(theirs)
	}
	if err := b.answerHello(conn, theirs, refused); err != nil {
		return err
	}
	return b.n.sendState(conn)
}

// answerHello returns an error if the other node was refused, or could not be answered.
func (b *bus) answerHello(conn net.Conn, theirs hello, refused error) error {
	mine := b.n.hello(theirs.NodeID)
	if refused != nil {
		mine.Refusal = refused.Error()
	}
	conn.SetWriteDeadline(time.Now().Add(helloTimeout))
	return errors.Join(writeHello(conn, 0, mine), refused)
}

// refuseRaft returns an error unless both nodes are members. A node that has lost its votes must not vote.
func (b *bus) refuseRaft(theirs hello) error {
	if theirs.ClusterID == "" || theirs.ClusterID != b.n.clusterID() || b.n.raft() == nil {
		return errors.New("not a member yet")
	}
	return nil
}

// acceptRaft hands a connection to raft's transport.
func (b *bus) acceptRaft(conn net.Conn, theirs hello) error {
	if err := b.refuseRaft(theirs); err != nil {
		conn.Close()
		return err
	}
	conn = b.countRaft(conn, theirs.Boot)
	select {
	case b.raft <- conn:
		return nil
	case <-b.n.closing:
		conn.Close()
		return nil
	}
}

// countedConn is one of raftConns. Raft closes it when everything that came on it is in the log.
type countedConn struct {
	net.Conn
	close func() error
}

func (c *countedConn) Close() error { return c.close() }

func (b *bus) countRaft(conn net.Conn, boot uint64) net.Conn {
	b.mu.Lock()
	defer b.mu.Unlock()
	conns := b.raftOf[boot]
	if conns == nil {
		conns = &raftConns{ended: make(chan struct{})}
		b.raftOf[boot] = conns
	}
	conns.count++
	return &countedConn{conn, sync.OnceValue(func() error {
		b.mu.Lock()
		if conns.count--; conns.count == 0 {
			close(conns.ended)
			delete(b.raftOf, boot)
		}
		b.mu.Unlock()
		return conn.Close()
	})}
}

// raftEnded returns a channel that is closed when raft has read all connections from a process to
// their end.
func (b *bus) raftEnded(boot uint64) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if conns := b.raftOf[boot]; conns != nil {
		return conns.ended
	}
	none := make(chan struct{})
	close(none)
	return none
}

// A refusal that begins with one of these is final: trying again does not help. Nodes of other
// versions compare these texts.
const (
	otherCluster    = "other cluster: "
	replacedCluster = "replaced cluster: "
	duplicateID     = "duplicate id: "
	forgotten       = "forgotten: "
)

// errOtherProcess is for a process whose node id another one has that answers.
func errOtherProcess(h hello) error {
	return fmt.Errorf("%sanother running node calls itself %q: give each its own --id (and --dir). If one has replaced the other, keep that one off", duplicateID, h.NodeID)
}

// checkHello returns the reason to refuse another node, or nil.
func (n *Node) checkHello(h hello) error {
	mine := n.clusterID()
	switch {
	case h.Boot == n.boot:
		return nil // this node has dialled itself, because its address is in --join
	case h.To != "" && h.To != n.identity.NodeID:
		return fmt.Errorf("this is node %q, not %q", n.identity.NodeID, h.To)
	case IsReplaced(h.ClusterID, mine):
		return fmt.Errorf("%snode %q belongs to cluster %s. A majority of it was lost, and \"holdfast recover\" has made cluster %s of what was left. Keep the node off, or empty its directory and let it join again",
			replacedCluster, h.NodeID, h.ClusterID, mine)
	case IsReplaced(mine, h.ClusterID): // the other node is right
		return fmt.Errorf("node %q belongs to cluster %s, which yours has replaced", n.identity.NodeID, mine)
	case h.ClusterID != "" && mine != "" && h.ClusterID != mine:
		return fmt.Errorf("%snode %q belongs to cluster %s, node %q to cluster %s: check --join, or give the node the data directory it had in this cluster (an empty one lets it join again)",
			otherCluster, h.NodeID, h.ClusterID, n.identity.NodeID, mine)
	case n.isForgotten(h):
		return fmt.Errorf("%snode %q was taken out of the cluster: empty its directory and let it join again", forgotten, h.NodeID)
	case h.NodeID == n.identity.NodeID:
		return fmt.Errorf("%stwo running nodes call themselves %q, one of them at %s: give each its own --id (and --dir)", duplicateID, h.NodeID, n.advertised())
	case n.peers.otherProcessAnswers(h):
		return errOtherProcess(h)
	}
	return nil
}

// hello returns what this node says of itself to another node. to is the id of that node, or "" while
// it is not known.
func (n *Node) hello(to string) hello {
	leader, _ := n.leader.current()
	return hello{
		NodeID: n.identity.NodeID, ClusterID: n.clusterID(), Boot: n.boot, Bus: n.advertised(),
		Client: n.client(), Leader: n.peers.address(leader), To: to, Version: busVersion, Memory: n.config.Memory,
	}
}

// dialLink opens a link to a node.
func (n *Node) dialLink(address, to string, timeout time.Duration) (*link, error) {
	conn, theirs, err := n.dial(linkConn, address, to, timeout)
	if err != nil {
		return nil, err
	}
	return newLink(conn, theirs), nil
}

// dial connects to a node and exchanges hellos. If the other node refuses, the error is a *refusal.
func (n *Node) dial(kind byte, address, to string, timeout time.Duration) (*busConn, hello, error) {
	raw, err := n.config.Dial(address, timeout)
	if err != nil {
		return nil, hello{}, err
	}
	setDeliveryTimeout(raw, n.deliveryTimeout())
	n.formation.noteLocalAddress(raw) // before hello, which may contain this address
	raw.SetDeadline(time.Now().Add(max(timeout, 100*time.Millisecond)))
	conn, err := n.secure(raw, false)
	if err == nil {
		err = writeHello(conn, kind, n.hello(to))
	}
	var theirs hello
	if err == nil {
		theirs, err = readHello(conn)
	}
	if err == nil && theirs.Refusal != "" {
		err = &refusal{theirs.Refusal, theirs.Leader != "" && theirs.Leader == theirs.Bus}
	}
	if err != nil {
		raw.Close()
		err = peertls.Explain(err)
		if errors.As(err, new(*peertls.Error)) {
			n.bus.log.Warn("a connection between nodes was refused", "to", address, "error", err)
		}
		return nil, hello{}, err
	}
	raw.SetDeadline(time.Time{})
	return conn, theirs, nil
}

// isFatal reports whether a refusal means that this node is set up wrongly.
func isFatal(err error) bool {
	var r *refusal
	return errors.As(err, &r) && slices.ContainsFunc([]string{otherCluster, replacedCluster, duplicateID, forgotten}, func(why string) bool {
		return strings.HasPrefix(r.text, why)
	})
}

// stream makes the bus the raft.StreamLayer of raft's transport.
type stream struct{ *bus }

// busAddr is the address at which other nodes dial this one.
type busAddr string

func (busAddr) Network() string  { return "tcp" }
func (a busAddr) String() string { return string(a) }

func (s stream) Accept() (net.Conn, error) {
	select {
	case conn := <-s.raft:
		return conn, nil
	case <-s.n.closing:
		return nil, raft.ErrTransportShutdown
	}
}

func (s stream) Addr() net.Addr { return busAddr(s.n.advertised()) }

// Close is called by raft's transport; the bus itself ends with the node.
func (s stream) Close() error { return nil }

// Dial takes a connection that is ready, if there is one.
func (s stream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if conn := s.n.spares.take(string(address)); conn != nil {
		return conn, nil
	}
	// Raft passes the timeout of a whole request. While it waits for a connection, it does not ask
	// again, although the node may be back, and it cannot stop. So it gets less time for a
	// connection.
	return s.n.dialRaft(string(address), min(timeout, dialTimeout))
}

func (n *Node) dialRaft(address string, timeout time.Duration) (net.Conn, error) {
	raw, err := n.config.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	setDeliveryTimeout(raw, n.deliveryTimeout())
	raw.SetDeadline(time.Now().Add(timeout))
	conn, err := n.secure(raw, false)
	if err == nil {
		err = writeHello(conn, raftConn, n.hello(""))
	}
	if err != nil {
		raw.Close()
		return nil, err
	}
	raw.SetDeadline(time.Time{})
	return &requestConn{Conn: conn}, nil
}
