package transport

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/internal/ctxtime"
)

// spares holds one pre-opened, unused raft connection to each other node. Raft opens connections on demand, and a
// follower first needs one when it stands for election, which is when it should not wait for a TLS handshake.
type spares struct {
	mu     sync.Mutex
	conns  map[string]*spare // the spare connections, by node id
	closed bool
}

// handshakeDelay is how long a node waits before it opens a connection that it does not need yet. A candidate and a new
// leader have more urgent work than handshakes, and so do the nodes that answer them.
const handshakeDelay = 100 * time.Millisecond

type spare struct {
	net.Conn
	gone chan struct{} // closed when the connection has been taken or has broken
	why  error         // valid once gone is closed: a deadline error if taken, otherwise why it broke
}

// take removes and returns the spare connection to the node id. It returns nil if there is none, or if the other side
// has closed it.
func (s *spares) take(id string) net.Conn {
	s.mu.Lock()
	conn := s.conns[id]
	delete(s.conns, id)
	s.mu.Unlock()
	if conn == nil {
		return nil
	}
	conn.SetReadDeadline(time.Unix(1, 0)) // interrupts the read with which put watches the connection
	<-conn.gone
	if !errors.Is(conn.why, os.ErrDeadlineExceeded) {
		conn.Close()
		return nil
	}
	conn.SetReadDeadline(time.Time{})
	return conn.Conn
}

// put stores conn as the spare connection to the node id, and closes the previous one. The returned channel is closed
// when conn is taken or breaks.
func (s *spares) put(id string, conn net.Conn) <-chan struct{} {
	fresh := &spare{Conn: conn, gone: make(chan struct{})}
	go func() {
		// An unused connection receives no data, so this read serves only to detect that the peer has closed it.
		_, fresh.why = conn.Read(make([]byte, 1))
		close(fresh.gone)
	}()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		conn.Close()
		return fresh.gone
	}
	if s.conns == nil {
		s.conns = map[string]*spare{}
	}
	if old := s.conns[id]; old != nil {
		old.Close()
	}
	s.conns[id] = fresh
	return fresh.gone
}

// drop closes the spare connection to the node id, whose link has gone down.
func (s *spares) drop(id string) {
	if conn := s.take(id); conn != nil {
		conn.Close()
	}
}

func (s *spares) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, conn := range s.conns {
		conn.Close()
	}
	clear(s.conns)
}

// keepSpare opens a spare connection to the node of link l whenever there is none, for as long as l is the current
// link. The first attempts may fail, because a link can be up before raft runs at both nodes.
func (s *streams) keepSpare(l *bus.Link) {
	if !s.Bus.Encrypted() {
		return // a spare connection serves only to avoid waiting for a TLS handshake
	}
	for wait := handshakeDelay; ; wait = min(2*wait, bus.MaxRedialWait) {
		if !ctxtime.Sleep(s.Ctx, wait) {
			return
		}
		if s.Peers.Link(l.Peer.NodeID) != l {
			return
		}
		if s.Group.Raft() == nil {
			continue
		}
		if conn, err := s.dialRaft(l.Peer.NodeID, s.Scaled(bus.DialTimeout)); err == nil {
			<-s.spares.put(l.Peer.NodeID, conn)
		}
	}
}
