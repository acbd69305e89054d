package agents

import (
	"sync"
	"time"
)

// recentAgents has the incarnations of the agents that have lately written through this node, whose scripts it therefore
// watches. A follower may apply a write after the agent has had its reply, so the writes in flight would not do.
type recentAgents struct {
	mu      sync.Mutex
	written map[uint64]time.Time
	swept   time.Time
}

const recentAgentTime = 10 * time.Second

func (r *recentAgents) add(incarnation uint64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.written == nil {
		r.written = map[uint64]time.Time{}
	}
	r.written[incarnation] = now
	if now.Sub(r.swept) < recentAgentTime {
		return
	}
	r.swept = now
	for other, at := range r.written {
		if now.Sub(at) >= recentAgentTime {
			delete(r.written, other)
		}
	}
}

func (r *recentAgents) has(incarnation uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ok := r.written[incarnation]
	return ok && time.Since(at) < recentAgentTime
}
