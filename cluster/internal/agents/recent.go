package agents

import (
	"maps"
	"sync"
	"time"
)

// recentAgents has the incarnations of the agents that have lately written through this node, whose scripts it therefore
// watches. A follower may apply a write after the agent has had its reply, so the writes in flight would not do.
type recentAgents struct {
	mu      sync.Mutex
	written map[uint64]*recentAgent
	swept   time.Time
}

type recentAgent struct {
	at    time.Time // of its last batch
	order order
}

const recentAgentTime = 10 * time.Second

// add notes a batch of an agent, and returns the order of its batches.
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
