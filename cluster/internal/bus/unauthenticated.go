package bus

import (
	"net"
	"slices"
	"sync"
)

// MaxUnauthenticated is the default limit on bus connections that have not completed the handshake: see
// cluster.Config.MaxHandshakes.
const MaxUnauthenticated = 256

// unauthenticated holds the accepted connections that have not yet proven that they come from a node. Anybody can open
// such a connection, so their number is limited.
type unauthenticated struct {
	mu    sync.Mutex
	conns []net.Conn // connections in the handshake, oldest first
}

// add tracks a new connection. If limit connections are already tracked, it first closes the oldest. It returns a
// function that stops tracking the new connection.
func (s *unauthenticated) add(conn net.Conn, limit int) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) >= limit {
		s.conns[0].Close()
		s.conns = slices.Delete(s.conns, 0, 1)
	}
	s.conns = append(s.conns, conn)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if i := slices.Index(s.conns, conn); i >= 0 {
			s.conns = slices.Delete(s.conns, i, i+1)
		}
	}
}
