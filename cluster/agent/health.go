package agent

import "errors"

// Health is what probes and monitoring see of an agent.
type Health struct {
	HasNode   bool
	Err       error // why commands would wait or fail; nil if the agent is ready
	Failovers int64 // times that it has lost or left a node
}

// Health asks no node. An agent whose own user is refused counts as ready, because its clients may log in themselves.
func (a *Agent) Health() Health {
	s := a.nodes
	s.mu.Lock()
	defer s.mu.Unlock()
	h := Health{HasNode: s.current != nil, Failovers: s.left}
	if !h.HasNode {
		h.Err = errors.New("the agent cannot reach a node")
	} else if s.accepted.Load() && !s.said.hasLeader {
		h.Err = errors.New("the agent's node knows no leader")
	}
	return h
}
