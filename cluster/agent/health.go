package agent

import (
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

// Health returns the agent's state without contacting a node.
func (a *Agent) Health() Health {
	h := Health{TouchReads: a.routes.Total(routes.TouchRead)}
	if unready := a.unready(); unready != nil {
		h.Err = unready
	}
	h.PasswordRefused = a.isRefused() || a.rotated.Load() && !a.anonymous.Load()
	s := a.nodes
	s.mu.Lock()
	defer s.mu.Unlock()
	h.HasNode, h.Failovers, h.Moves, h.Distance = s.current != nil, s.failovers, s.moves, s.current.distance()
	if h.HasNode {
		h.Node = s.lastWelcome.NodeID
	}
	return h
}

// isRefused reports whether the nodes refuse the agent's own user. That is no fault if the agent was given no
// credentials, because it is then meant for clients that log in themselves.
func (a *Agent) isRefused() bool { return !a.LoggedIn() && !a.anonymous.Load() }

// unready returns why the agent cannot serve, or nil. It alone decides that, for /readyz, the metrics, the log and the nodes.
func (a *Agent) unready() *Unready {
	if unready := a.unserved(); unready != nil || a.config.Unready == nil {
		return unready
	}
	return a.config.Unready()
}

// unserved returns why the nodes do not serve the agent, or nil.
func (a *Agent) unserved() *Unready {
	stuck := a.monitorUser().writes.stuck.Load()
	isStarved := time.Since(time.Unix(0, a.starved.Load())) < starvedTime
	s := a.nodes
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case isStarved && (s.current == nil || !s.current.hasConns()):
		return &Unready{status.NoDescriptors, outbox.Cause(errNoSlot)}
	case s.current == nil:
		obstacle := s.noNode.Load()
		return &Unready{obstacle.trouble, outbox.Cause(obstacle.err)}
	case a.isRefused():
		return &Unready{status.LoginRefused, "the nodes refuse the agent's user or password"}
	case !s.accepted.Load() && a.LoggedIn():
		return &Unready{status.LoginUnanswered, "the agent's node has not answered its login yet"}
	case s.accepted.Load() && !s.lastWelcome.HasLeader:
		return &Unready{status.NoLeader, "the agent's node knows no leader"}
	case s.current.deniesConns():
		return &Unready{status.ConnectionsDenied, "the agent's node admits no connections; it may have reached maxclients"}
	case a.config.Source == "" && a.limits.Load().settings[status.TruthSetting] == string(status.Source):
		return &Unready{status.LacksSource, "the cluster is a copy in a migration from Redis, and the agent lacks --migrate-from"}
	case stuck != nil:
		return &Unready{status.WritesFail, "the agent's writes fail: " + outbox.Cause(*stuck)}
	}
	return nil
}

const (
	// unreadyAfter is how long an agent must be unready before it logs a warning. An ordinary failover is shorter.
	unreadyAfter = 2 * time.Second

	// starvedTime is how long a dial that has found no file descriptor counts. An agent without a connection dials again sooner.
	starvedTime = 2 * maintainInterval
)

// readinessWatch logs the changes of an agent's readiness, and keeps Agent.lasting up to date.
type readinessWatch struct {
	ready  time.Time      // when the agent was last ready
	logged status.Trouble // the last trouble that was logged; "" if none since the agent was ready
}

func (w *readinessWatch) update(a *Agent, now time.Time) {
	unready := a.unready()
	if unready == nil {
		if w.logged != "" {
			a.config.Logger.Info("the agent is ready")
		}
		*w = readinessWatch{ready: now}
		a.lasting.Store(nil)
		return
	}
	if now.Sub(w.ready) >= unreadyAfter && unready.Trouble != w.logged {
		w.logged = unready.Trouble
		a.config.Logger.Warn("the agent is not ready", "reason", unready.Text)
	}
	if now.Sub(w.ready) >= reportAfter {
		a.lasting.Store(unready)
	}
}
