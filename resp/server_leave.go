package resp

import (
	"context"
	"slices"
	"time"

	"holdfast/cluster/status"
)

// leave redirects the clients of a stopping node to the other nodes, and waits a limited time for them to move. The
// node keeps serving meanwhile.
func (s *Server) leave(ctx context.Context) {
	s.leaving.Store(true)
	if s.awaitDelisting(ctx) {
		s.awaitMoves(ctx)
	}
}

// Leaving reports whether this node is about to stop. New clients should go elsewhere.
func (s *Server) Leaving() bool { return s.leaving.Load() }

// delistingTimeout is how long a stopping node waits for the leader to take it off the placement list, which names the
// nodes to which clients are sent. Without a leader that never happens.
const delistingTimeout = 500 * time.Millisecond

// awaitDelisting announces that this node is stopping, and waits until the leader's list of the nodes that accept
// clients (the placement list) has only other nodes. It reports whether that happened within delistingTimeout.
func (s *Server) awaitDelisting(ctx context.Context) bool {
	if s.hasPeers() {
		s.role.announceLeaving()
	}
	ctx, cancel := context.WithTimeout(ctx, delistingTimeout)
	defer cancel()
	for ; ctx.Err() == nil && s.hasPeers(); time.Sleep(5 * time.Millisecond) {
		if nodes := s.placement.current(); len(nodes) > 0 && !nodes.has(s.placement.self) {
			return true
		}
	}
	return false
}

func (s *Server) hasPeers() bool {
	return slices.ContainsFunc(s.store.Status().Members, func(m status.Member) bool { return !m.Self && m.Reachable })
}
