package agents

import (
	"strings"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
)

// agentUse is what the leader knows of the agents: when each incarnation has last written. It is not part of
// the state. So a new leader gives every agent a whole lifetime.
type agentUse struct {
	mu   sync.Mutex
	last map[uint64]time.Time
}

func (u *agentUse) wrote(incarnation uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.last == nil {
		u.last = map[uint64]time.Time{}
	}
	u.last[incarnation] = time.Now()
}

// reset is for a node that has proposed nothing for a while. It has missed the agents' writes, and would take them for idle.
func (u *agentUse) reset() {
	u.mu.Lock()
	defer u.mu.Unlock()
	clear(u.last)
}

// waited notes the agents whose clients wait. They do not write meanwhile.
func (u *agentUse) waited(waiters map[uint64]int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for incarnation := range waiters {
		if u.last != nil {
			u.last[incarnation] = time.Now()
		}
	}
}

// forgetOne removes an agent that has not written for its lifetime. It removes one at a time, because writes
// have to wait meanwhile.
func (a *Service) forgetOne() {
	if a.Dir.Health.IsFull() {
		a.agentUse.reset()
		return
	}
	a.agentUse.waited(a.Machine.Waiters())
	name := a.agentUse.idle(a.Machine.RegisteredNodes(), time.Now())
	if name != "" {
		a.Proposer.Depart(name) // if it fails, the next round tries again
	}
}

// idle returns an agent that has not written for its lifetime, or "".
func (u *agentUse) idle(registered map[string]uint64, now time.Time) (idle string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	last := make(map[uint64]time.Time, len(registered))
	for name, incarnation := range registered {
		if !strings.HasPrefix(name, base.AgentPrefix) {
			continue
		}
		last[incarnation] = u.last[incarnation]
		if last[incarnation].IsZero() {
			last[incarnation] = now
		}
		if now.Sub(last[incarnation]) > agentLifetime {
			idle = name
		}
	}
	u.last = last
	return idle
}
