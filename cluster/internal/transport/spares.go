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

// spares holds a connection to each other node that raft has not used yet. Raft opens connections
// when it needs them, and a follower needs one when it stands for election: at that moment it should
// not wait for a handshake.
type spares struct {
	mu     sync.Mutex
	conns  map[string]*spare // by node id
	closed bool
}

// handshakeDelay is how long a node waits before it opens a connection that it does not need yet. A candidate and a new
// leader have more urgent work, and so have the nodes that answer them.
const handshakeDelay = 100 * time.Millisecond

type spare struct {
	net.Conn
	gone chan struct{} // closed when it was taken, or has ended
	why  error         // says which of the two, after that
}

// take returns nil if there is no connection to a node, or if the other side has closed it.
func (s *spares) take(id string) net.Conn {
	s.mu.Lock()
	conn := s.conns[id]
	delete(s.conns, id)
	s.mu.Unlock()
	if conn == nil {
		return nil
	}
	conn.SetReadDeadline(time.Unix(1, 0)) // stops the goroutine of put
	<-conn.gone
	if !errors.Is(conn.why, os.ErrDeadlineExceeded) {
		conn.Close()
		return nil
	}
	conn.SetReadDeadline(time.Time{})
	return conn.Conn
}

// put replaces the connection to a node. The result is closed when the connection is taken, or ends.
func (s *spares) put(id string, conn net.Conn) <-chan struct{} {
	fresh := &spare{Conn: conn, gone: make(chan struct{})}
	go func() {
		_, fresh.why = conn.Read(make([]byte, 1)) // nothing comes before raft asks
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

// drop closes the connection to a node that has gone.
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

// keepSpare opens a spare connection to the node of a link whenever there is none, as long as the link is in use. The first
// attempts may fail: a link can be there before raft runs at both nodes.
func (s *streams) keepSpare(l *bus.Link) {
	if !s.Bus.Encrypted() {
		return // there are no handshakes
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
