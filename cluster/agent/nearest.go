package agent

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"holdfast/internal/agentproto"
)

const (
	// A survey measures the round trip to every node. The interval between surveys doubles from minSurveyInterval to
	// maxSurveyInterval. The first comes soon, because startup and failover choose a node in a hurry. Later ones are
	// rare, because distances seldom change and nodes have many agents.
	minSurveyInterval = time.Second
	maxSurveyInterval = time.Minute

	// confirmDelay is the time between two measurements of the round trips to all nodes, which must both choose the
	// same node before the agent moves there. By then even a node that has just started has retained pub/sub messages
	// for long enough to replay what subscribers may miss: see replayBuffer in package resp.
	confirmDelay = 2 * time.Second

	// A hold-down keeps the agent from moving to a node that it has left or that has refused it. Each repetition
	// doubles the duration, from minHoldDown to maxHoldDown.
	minHoldDown = 10 * time.Second
	maxHoldDown = 5 * time.Minute
)

// seekNearerNode periodically measures the round trip to all nodes (a survey), for as long as the agent uses the given
// node. When two consecutive surveys choose the same other node, and that node has not restarted in between, it
// proposes a move there.
func (s *nodes) seekNearerNode(current *node, moves chan<- *move) {
	var proposed *measurement // the previous survey's choice, which the next has to confirm
	for pause := minSurveyInterval; ; {
		wait := pause/2 + rand.N(pause/2) // jitter, so that agents that fail over together do not survey together
		if proposed != nil {
			wait = confirmDelay
		}
		select {
		case <-time.After(s.scaled(wait)):
			pause = min(2*pause, maxSurveyInterval)
		case <-current.deposed:
			pause = minSurveyInterval
			continue
		case <-current.used.Done():
			return
		}
		best := s.survey(current)
		switch {
		case best == nil:
		case proposed == nil || proposed.node.address != best.node.address || proposed.runID != best.runID:
			best.node.close()
		default:
			s.proposeMove(current, best, moves)
			best = nil
		}
		proposed = best
	}
}

func (s *nodes) scaled(d time.Duration) time.Duration {
	return d / time.Duration(max(1, s.agent.config.Haste))
}

// survey measures the round trip to all nodes, and returns the node that the agent should move to, with a logged-in
// monitorConn, or nil. It chooses the nearest suitable node, or the leader if that is about as near. It logs in only at
// nodes whose distance would justify a move.
func (s *nodes) survey(current *node) (best *measurement) {
	s.mu.Lock()
	hasLeader, leads := s.lastWelcome.HasLeader, s.lastWelcome.Leads
	s.mu.Unlock()
	if !hasLeader || !s.accepted.Load() || leads && !current.isWorthLeaving(current.distance(), 0) {
		return nil // stay: monitorNode handles a missing leader or a refused login, and a nearby leader is already the best node
	}
	here, others := s.measureAll(current)
	if here == nil {
		return nil
	}
	// Use a lower bound of the round trip to the current node, so that the node does not look distant merely because it
	// is busy.
	atLeast := min(here.distance-here.spread, current.distance())
	here.distance = min(here.distance, current.distance())
	for _, r := range others {
		nearer := best == nil && current.isWorthLeaving(atLeast, r.distance)
		tied := !leads && ties(r.distance, cmp.Or(best, here).distance)
		if !nearer && !tied {
			continue
		}
		if fit := s.openCandidate(current.used, r.node); !fit {
			continue
		}
		if !nearer && !r.node.leads() || !isReady(r.node.monitorConn) || s.isSlowerPath(r.node, current) {
			r.node.close()
			continue
		}
		if best != nil {
			best.node.close()
		}
		best = r
		if r.node.leads() {
			break
		}
	}
	return best
}

// measureAll measures the round trip to the node in use and to all others that holdDown has not barred, concurrently
// and thus under the same load. It sorts the others by distance, and omits those that do not answer.
func (s *nodes) measureAll(current *node) (here *measurement, others []*measurement) {
	addresses := slices.DeleteFunc(s.addresses(), func(address string) bool { return address == current.address || s.isHeldDown(address) })
	if len(addresses) == 0 {
		return nil, nil
	}
	others = make([]*measurement, len(addresses))
	var measuring sync.WaitGroup
	for i, address := range addresses {
		measuring.Go(func() { others[i] = s.measure(current.used, newNode(address)) })
	}
	here = s.measure(current.used, current)
	measuring.Wait()
	others = slices.DeleteFunc(others, func(r *measurement) bool { return r == nil })
	slices.SortFunc(others, func(a, b *measurement) int { return cmp.Compare(a.distance, b.distance) })
	return here, others
}

// openCandidate opens n.monitorConn, and reports whether n is a member of the agent's cluster that knows a leader. If
// the login fails or the node is no member, it bars moves there for a while (holdDown), because wrong passwords slow
// down all logins from this host.
func (s *nodes) openCandidate(ctx context.Context, n *node) bool {
	n.firstLogin = s.openMonitor(ctx, n, loginTimeout)
	n.monitorConn, n.cluster = n.firstLogin.monitorConn, s.clusterID()
	switch {
	case ctx.Err() != nil:
	case n.monitorConn == nil || !s.isMember(n):
		s.holdDown(n.address)
	case n.hasLeader():
		return true
	}
	n.close()
	return false
}

// isMember reports whether n is known to belong to the agent's cluster. It is stricter than the check in a failover,
// because the agent still has a working node. A node that cannot report its cluster id must be among the addresses that
// the node in use has listed. A node that claims to be the only member is rejected, because it may run from an old copy
// of its data: see mayBeStaleSingleton.
func (s *nodes) isMember(n *node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case n.monitorConn.welcome.members == 1:
		return false
	case n.monitorConn.cluster == "":
		return slices.Contains(s.lastWelcome.Addresses, n.address)
	}
	return n.monitorConn.cluster == s.cluster
}

// isReady asks a node whether the agent may move there: see agentReady in package resp. A node of protocol 1 cannot
// say, and counts as ready.
func isReady(monitor *conn) bool {
	if monitor.runID == "" {
		return true
	}
	_, err := monitor.ask(agentproto.NameReady, nil)
	return err == nil
}

// holdDownTimer keeps the agent from moving to an address until a given time. A failover ignores it.
type holdDownTimer struct {
	until time.Time
	span  time.Duration
}

// holdDown bars moves to an address for a period that doubles with each call, from minHoldDown to maxHoldDown. That
// bounds how often any cause, such as a near node that keeps failing, can take the agent to a node and away again.
func (s *nodes) holdDown(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other, last := range s.holdDowns {
		if time.Since(last.until) > s.scaled(maxHoldDown) {
			delete(s.holdDowns, other)
		}
	}
	span := min(max(2*s.holdDowns[address].span, minHoldDown), maxHoldDown)
	s.holdDowns[address] = holdDownTimer{time.Now().Add(s.scaled(span)), span}
}

func (s *nodes) isHeldDown(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.holdDowns[address].until)
}
