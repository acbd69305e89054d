package agents

import (
	"maps"
	"sync"
	"time"
)

// recentAgents tracks, by incarnation, the agents that have recently written through this node, so that the node can
// monitor their running scripts as it does those of its own clients. Tracking only in-flight writes would not do,
// because a follower may apply a write after the agent has received its reply.
type recentAgents struct {
	mu      sync.Mutex
	written map[uint64]*recentAgent
	swept   time.Time
}

type recentAgent struct {
	at    time.Time // when the agent's last batch arrived
	order order
}

const recentAgentTime = 10 * time.Second

// add records that a batch of an agent has arrived, and returns the state that keeps this agent's batches in order. It
// also drops agents that have not written for recentAgentTime.
func (r *recentAgents) add(incarnation uint64, now time.Time) *order {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.written == nil {
		r.written = map[uint64]*recentAgent{}
	}
	if now.Sub(r.swept) >= recentAgentTime {
		r.swept = now
		maps.DeleteFunc(r.written, func(_ uint64, other *recentAgent) bool { return now.Sub(other.at) >= recentAgentTime })
	}
	agent := r.written[incarnation]
	if agent == nil {
		agent = &recentAgent{}
		r.written[incarnation] = agent
	}
	agent.at = now
	return &agent.order
}

func (r *recentAgents) has(incarnation uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	agent, ok := r.written[incarnation]
	return ok && time.Since(agent.at) < recentAgentTime
}
