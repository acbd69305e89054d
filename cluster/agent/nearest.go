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
	// The pause between two surveys doubles. A new node was chosen in a hurry, but distances rarely change, and nodes have many agents.
	firstSurvey = time.Second
	lastSurvey  = time.Minute

	// secondOpinion is the time between the two surveys that have to agree on a move. By then the node has run for long enough to
	// have what subscribers may miss: see recent in package resp.
	secondOpinion = 2 * time.Second

	// The time for which the agent does not move to a node that it has left, or that has turned it down, doubles with each case.
	shortestShun = 10 * time.Second
	longestShun  = 5 * time.Minute
)

// scout looks for a better node than the one in use, until the agent leaves that. It hands a move that is ready to watch.
func (s *nodes) scout(current *node, moves chan<- *move) {
	var proposed *reading // by the last survey
	for pause := firstSurvey; ; {
		wait := pause/2 + rand.N(pause/2) // agents that fail over together do not survey together
		if proposed != nil {
			wait = secondOpinion
		}
		select {
		case <-time.After(s.hasten(wait)):
			pause = min(2*pause, lastSurvey)
		case <-current.deposed:
			pause = firstSurvey
			continue
		case <-current.used.Done():
			return
		}
		best := s.survey(current)
		switch {
		case best == nil:
		case proposed == nil || proposed.node.address != best.node.address || proposed.process != best.process:
			best.node.close()
		default:
			s.offer(current, best, moves)
			best = nil
		}
		proposed = best
	}
}

func (s *nodes) hasten(d time.Duration) time.Duration {
	return d / time.Duration(max(1, s.agent.config.Haste))
}

// survey returns the node that the agent should move to, with a monitor, or nil. That is the nearest one that is fit, or the leader
// if it ties with that. The agent logs in only where the distance would justify a move.
func (s *nodes) survey(current *node) (best *reading) {
	s.mu.Lock()
	hasLeader, leads := s.said.HasLeader, s.said.Leads
	s.mu.Unlock()
	if !hasLeader || !s.accepted.Load() || leads && !current.isWorthLeaving(current.distance(), 0) {
		return nil // the first two cases are for watch, and in the last no node can be better
	}
	here, others := s.measureAll(current)
	if here == nil {
		return nil
	}
	atLeast := min(here.distance-here.doubt, current.distance()) // a busy node must not look far
	here.distance = min(here.distance, current.distance())
	for _, r := range others {
		nearer := best == nil && current.isWorthLeaving(atLeast, r.distance)
		tied := !leads && ties(r.distance, cmp.Or(best, here).distance)
		if !nearer && !tied {
			continue
		}
		if fit := s.visit(current.used, r.node); !fit {
			continue
		}
		if !nearer && !r.node.leads() || !isReady(r.node.monitor) || s.wouldLimp(r.node, current) {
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

// measureAll measures the node in use and those that are not shunned, at the same time and so under the same load. The nearest of
// the others comes first.
func (s *nodes) measureAll(current *node) (here *reading, others []*reading) {
	addresses := slices.DeleteFunc(s.addresses(), func(address string) bool { return address == current.address || s.isShunned(address) })
	if len(addresses) == 0 {
		return nil, nil
	}
	others = make([]*reading, len(addresses))
	var measuring sync.WaitGroup
	for i, address := range addresses {
		measuring.Go(func() { others[i] = s.measure(current.used, newNode(address)) })
	}
	here = s.measure(current.used, current)
	measuring.Wait()
	others = slices.DeleteFunc(others, func(r *reading) bool { return r == nil })
	slices.SortFunc(others, func(a, b *reading) int { return cmp.Compare(a.distance, b.distance) })
	return here, others
}

// visit opens a monitor at a node, and reports whether that is a member of the agent's cluster that knows a leader. A node that
// refuses the login is shunned, because wrong passwords slow down all logins from this host.
func (s *nodes) visit(ctx context.Context, n *node) bool {
	n.found = s.openMonitor(ctx, n, loginTimeout)
	n.monitor, n.cluster = n.found.monitor, s.clusterID()
	switch {
	case ctx.Err() != nil:
	case n.monitor == nil || !s.isMember(n):
		s.shun(n.address)
	case n.hasLeader():
		return true
	}
	n.close()
	return false
}

// isMember is stricter than a search, because the agent has a node. One that cannot name its cluster has to be named by that node,
// and one that calls itself the only member may be an old copy: see mayBeOutgrown.
func (s *nodes) isMember(n *node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case n.monitor.welcome.members == 1:
		return false
	case n.monitor.cluster == "":
		return slices.Contains(s.said.Addresses, n.address)
	}
	return n.monitor.cluster == s.cluster
}

// isReady asks a node whether it would serve well: see agentReady in package resp. One before protocol 2 cannot say.
func isReady(monitor *conn) bool {
	if monitor.process == "" {
		return true
	}
	_, err := monitor.ask(agentproto.NameReady, nil)
	return err == nil
}

// shunning keeps the agent from moving to an address. A failover ignores it.
type shunning struct {
	until time.Time
	span  time.Duration
}

// shun bounds how often any cause can take the agent to a node and away again, such as a near node that keeps failing.
func (s *nodes) shun(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other, last := range s.shunned {
		if time.Since(last.until) > s.hasten(longestShun) {
			delete(s.shunned, other)
		}
	}
	span := min(max(2*s.shunned[address].span, shortestShun), longestShun)
	s.shunned[address] = shunning{time.Now().Add(s.hasten(span)), span}
}

func (s *nodes) isShunned(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.shunned[address].until)
}
