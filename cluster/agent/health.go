package agent

import (
	"errors"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/internal/routes"
)

// Health is an agent's state for readiness probes and metrics.
type Health struct {
	HasNode   bool
	Err       error         // why commands would wait or fail; nil if the agent is ready
	Failovers int64         // how often the agent has lost its node, or left one that did not serve it
	Moves     int64         // how often the agent has left a working node for a better one
	Node      string        // id of the node in use; "" if unknown
	Distance  time.Duration // round trip to the node in use; 0 if unknown
	// PasswordRefused is true if the nodes refuse the agent's password. A ticket (a login token that a node issued
	// for the agent's previous password) keeps the agent serving until that password is removed, or the agent restarts.
	PasswordRefused bool
	TouchReads      routes.Total // requests that tried the route touch_read; package resp counts the other routes
}

// Health returns the agent's state without contacting a node. An agent that was given no credentials counts as ready
// even if the nodes refuse its user, because it is meant for clients that log in themselves.
func (a *Agent) Health() Health {
	refused := !a.LoggedIn() && !a.anonymous.Load()
	stuck := a.monitorUser().writes.stuck.Load()
	s := a.nodes
	s.mu.Lock()
	defer s.mu.Unlock()
	h := Health{HasNode: s.current != nil, Failovers: s.failovers, Moves: s.moves, Distance: s.current.distance()}
	h.TouchReads = a.routes.Total(routes.TouchRead)
	h.PasswordRefused = refused || a.rotated.Load() && !a.anonymous.Load()
	if h.HasNode {
		h.Node = s.lastWelcome.NodeID
	}
	switch {
	case !h.HasNode:
		h.Err = errors.New("the agent cannot reach a node")
	case refused:
		h.Err = errors.New("the nodes refuse the agent's user or password")
	case !s.accepted.Load() && a.LoggedIn():
		h.Err = errors.New("the agent's node has not answered its login yet")
	case s.accepted.Load() && !s.lastWelcome.HasLeader:
		h.Err = errors.New("the agent's node knows no leader")
	case s.current.deniesConns():
		h.Err = errors.New("the agent's node admits no connections; it may have reached maxclients")
	case a.config.Source == "" && a.limits.Load().settings[status.TruthSetting] == string(status.Source):
		h.Err = errors.New("the cluster is a copy in a migration from Redis, and the agent lacks --migrate-from")
	case stuck != nil:
		h.Err = errors.New("the agent's writes fail: " + outbox.Cause(*stuck))
	}
	return h
}

// unreadyAfter is how long an agent must be unready before it logs a warning. An ordinary failover is shorter.
const unreadyAfter = 2 * time.Second

// healthLog logs the changes of an agent's readiness.
type healthLog struct {
	ready  time.Time // when the agent was last ready
	reason string    // the last cause of unreadiness that was logged; "" if none since the agent was ready
}

func (l *healthLog) update(a *Agent, now time.Time) {
	switch err := a.Health().Err; {
	case err == nil:
		if l.reason != "" {
			a.config.Logger.Info("the agent is ready")
		}
		*l = healthLog{ready: now}
	case now.Sub(l.ready) >= unreadyAfter && err.Error() != l.reason:
		l.reason = err.Error()
		a.config.Logger.Warn("the agent is not ready", "reason", err)
	}
}
