package bus

import (
	"net"
	"slices"
	"sync"
)

// MaxUnauthenticated is the default of Config.MaxHandshakes.
const MaxUnauthenticated = 256

// unauthenticated holds the connections that have not proven yet that they come from a node. Anybody can open those, so their
// number is limited.
type unauthenticated struct {
	mu    sync.Mutex
	conns []net.Conn // from old to new
}

// add closes the oldest connection if there are too many, and returns the function that removes the new one.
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
