package agents

import (
	"testing"
	"time"
)

// The leader forgets agents that have not written for their lifetime, and no others.
func TestIdleAgents(t *testing.T) {
	now := time.Now()
	u := &lastWrites{}
	registered := map[string]uint64{"n1": 1, "agent:idle": 2, "agent:busy": 3}
	if got := u.idle(registered, now); got != "" {
		t.Errorf("%q is idle for a leader that has just begun", got)
	}
	now = now.Add(agentLifetime + time.Second)
	u.last[3] = now
	if got := u.idle(registered, now); got != "agent:idle" {
		t.Errorf("%q is idle", got)
	}
}
