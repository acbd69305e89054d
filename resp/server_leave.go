package resp

import (
	"context"
	"slices"
	"time"

	"holdfast/cluster/status"
)

// leave makes clients use the other nodes. Meanwhile this node answers as before.
func (s *Server) leave(ctx context.Context) {
	s.leaving.Store(true)
	if s.awaitSuccessor(ctx) {
		s.awaitMoves(ctx)
	}
}

// Leaving reports whether this node is about to stop. New clients should go elsewhere.
func (s *Server) Leaving() bool { return s.leaving.Load() }

// successorTimeout is how long a node that stops waits until other nodes have taken over its clients. Without
// a leader, they do not.
const successorTimeout = 500 * time.Millisecond

// awaitSuccessor reports whether clients are sent to other nodes now.
func (s *Server) awaitSuccessor(ctx context.Context) bool {
	if s.hasPeers() {
		s.role.announceLeaving()
	}
	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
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
