package agent

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"holdfast/internal/agentproto"
	"holdfast/internal/jitter"
)

const (
	// A survey measures the round trip to every node. The interval between surveys doubles from minSurveyInterval to
	// maxSurveyInterval. The first comes soon, because startup and failover choose a node in a hurry. Later ones are
	// rare, because distances seldom change and nodes have many agents.
	minSurveyInterval = time.Second
	maxSurveyInterval = time.Minute

	// maxSurveyDelay is how long a large fleet omits its surveys while the nodes are slow, since they add to the load.
	maxSurveyDelay = 2 * time.Minute

	// Surveys skip a node that is clearly no better for minRuledOutTime, and for up to maxRuledOutTime in a large fleet.
	minRuledOutTime = maxSurveyInterval / 2
	maxRuledOutTime = 10 * time.Minute

	// surveySpread, times fleet.loginTime, is the longest random delay of a survey. With it, a whole fleet that surveys
	// and moves takes about a tenth of each node's processor.
	surveySpread = 12

	// confirmDelay is the time between two measurements of the round trips to all nodes, which must both choose the
	// same node before the agent moves there. By then even a node that has just started has retained pub/sub messages
	// for long enough to replay what subscribers may miss: see replayBuffer in package resp.
	confirmDelay = 2 * time.Second
)

// surveyor is the state of seekNearerNode.
type surveyor struct {
	*nodes
	current  *node
	ruledOut map[string]time.Time // for each address whose node is clearly no better than current, until when surveys skip it
	conns    map[string]*conn     // the survey's connections by address, which the confirming survey uses again

	here          welcome // the latest answer of current when the survey began
	prefersLeader bool    // fleet.prefersLeader at that time
}

// seekNearerNode periodically measures the round trip to all nodes (a survey), for as long as the agent uses the given
// node. When two consecutive surveys choose the same other node, and that node has not restarted in between, it
// proposes a move there.
func (s *nodes) seekNearerNode(current *node, moves chan<- *move) {
	v := &surveyor{nodes: s, current: current, ruledOut: map[string]time.Time{}, conns: map[string]*conn{}}
	defer v.closeConns()
	var proposed *measurement // the previous survey's choice, which the next has to confirm
	surveyed := time.Now()
	for pause := minSurveyInterval; ; {
		wait := jitter.Shorten(pause) + jitter.UpTo(surveySpread*s.fleet.loginTime()) // agents that fail over together must not survey together
		if proposed != nil {
			wait = confirmDelay
		}
		select {
		case <-time.After(s.scaled(wait)):
			pause = min(2*pause, maxSurveyInterval)
		case <-current.deposed:
			pause = minSurveyInterval
			clear(v.ruledOut)
			continue
		case <-current.used.Done():
			return
		}
		if proposed == nil && s.fleet.isSlow() && time.Since(surveyed) < s.scaled(maxSurveyDelay) {
			continue
		}
		surveyed = time.Now()
		best := v.survey()
		if best != nil && proposed != nil && best.node.address == proposed.node.address && best.runID == proposed.runID {
			delete(v.conns, best.node.address)
			s.proposeMove(current, best.node, best.distance, moves)
			best = nil
		}
		if best == nil {
			v.closeConns()
		}
		proposed = best
	}
}

func (s *nodes) scaled(d time.Duration) time.Duration {
	return d / time.Duration(max(1, s.agent.config.Haste))
}

// survey measures the round trip to the nodes, and returns the one that the agent should move to, with a logged-in
// monitorConn, or nil. It chooses the nearest suitable node, and winsTie decides among equally near ones. It logs in
// only at nodes whose distance would justify a move.
func (v *surveyor) survey() (best *measurement) {
	current := v.current
	v.refresh()
	if !v.here.HasLeader || !v.accepted.Load() || !v.inUse(current) || v.isFavorite() && !current.isWorthLeaving(current.distance(), 0) {
		return nil // stay: monitorNode handles a missing leader or a refused login, and a nearby favorite is already the best node
	}
	here, others := v.measureAll()
	if here == nil {
		return nil
	}
	// Use a lower bound of the round trip to the current node, so that the node does not look distant merely because it
	// is busy.
	atLeast := min(here.distance-here.spread, current.distance())
	here.distance = min(here.distance, current.distance())
	for _, r := range others {
		atBest := r.distance - r.spread
		mayBeNearer := current.isWorthLeaving(here.distance, atBest)
		if !mayBeNearer && !(v.mayWinTie(r, here) && ties(atBest, here.distance)) {
			v.ruleOut(r)
		}
		rival := cmp.Or(best, here)
		nearer := best == nil && current.isWorthLeaving(atLeast, r.distance)
		tied := v.mayWinTie(r, rival) && ties(r.distance, rival.distance)
		if !nearer && !tied || !v.acceptCandidate(current.used, r.node, v.logInMonitor(current.used, r.conn)) {
			continue
		}
		if !nearer && !v.winsTie(r) {
			if !mayBeNearer && !v.prefersLeader {
				v.ruleOut(r)
			}
			continue
		}
		if !isReady(current.used, r.conn) || v.isSlowerPath(r.node, current) {
			continue
		}
		best = r
		if v.prefersLeader && r.node.leads() {
			break
		}
	}
	return best
}

// refresh copies what a survey needs to know about the node in use and the fleet.
func (v *surveyor) refresh() {
	v.mu.Lock()
	v.here = v.lastWelcome
	v.mu.Unlock()
	if prefersLeader := v.fleet.prefersLeader(); prefersLeader != v.prefersLeader {
		v.prefersLeader = prefersLeader
		clear(v.ruledOut) // the fleet has grown or shrunk, so another node may win a tie
	}
}

// isFavorite reports whether the node in use wins every tie.
func (v *surveyor) isFavorite() bool {
	if v.prefersLeader {
		return v.here.Leads
	}
	return v.addresses()[0] == v.current.address
}

// mayWinTie reports, without a login at r, whether the agent might prefer r to the equally near rival.
func (v *surveyor) mayWinTie(r, rival *measurement) bool {
	if v.prefersLeader {
		return !v.here.Leads
	}
	return v.fleet.compare(r.node.address, rival.node.address) < 0
}

// winsTie reports, after a login at r, whether the agent prefers r to an equally near node. Unless the agent prefers the
// leader, r must have clearly fewer clients than the node in use, so that an evenly spread fleet does not move.
func (v *surveyor) winsTie(r *measurement) bool {
	if v.prefersLeader {
		return r.node.leads()
	}
	return r.welcome.Clients < v.here.Clients*3/4
}

// measureAll measures the round trip to the node in use and to the candidates, concurrently and thus under the same
// load. It sorts the others by distance, and omits those that do not answer. If none does, it measures nothing.
func (v *surveyor) measureAll() (here *measurement, others []*measurement) {
	conns := inParallel(v.candidates(), func(address string) *conn { return v.connTo(v.newNode(address)) })
	if len(conns) == 0 {
		return nil, nil
	}
	if own := v.connTo(v.current); own != nil {
		conns = append(conns, own)
	}
	for _, c := range conns {
		v.conns[c.node.address] = c
	}
	for _, m := range inParallel(conns, func(c *conn) *measurement { return measure(v.current.used, c) }) {
		if m.node == v.current {
			here = m
		} else {
			others = append(others, m)
		}
	}
	slices.SortFunc(others, func(a, b *measurement) int { return cmp.Compare(a.distance, b.distance) })
	return here, others
}

// connTo returns the previous survey's connection to the address of n, or else opens one without logging in. It returns
// nil if the node does not answer.
func (v *surveyor) connTo(n *node) *conn {
	if c := v.conns[n.address]; c != nil {
		defer context.AfterFunc(v.current.used, c.Close)()
		if _, err := c.do(ping(agentproto.Ping{})...); !isBroken(err) {
			return c
		}
		c.Close() // the node's timeout or auth-timeout may be shorter than confirmDelay
	}
	c, err := v.agent.openConn(v.current.used, n, false, func(*conn) error { return nil })
	if err != nil {
		return nil
	}
	return c
}

func (v *surveyor) closeConns() {
	for _, c := range v.conns {
		c.Close()
	}
	clear(v.conns)
}

// inParallel calls f for all inputs concurrently, and returns the results that are not nil.
func inParallel[In, Out any](inputs []In, f func(In) *Out) []*Out {
	results := make([]*Out, len(inputs))
	var running sync.WaitGroup
	for i, input := range inputs {
		running.Go(func() { results[i] = f(input) })
	}
	running.Wait()
	return slices.DeleteFunc(results, func(result *Out) bool { return result == nil })
}

// candidates returns the addresses that a survey should measure. It omits those that are held down, ruled out or busy.
func (v *surveyor) candidates() []string {
	return slices.DeleteFunc(v.otherAddresses(v.current), func(address string) bool {
		return v.isHeldDown(address) || time.Now().Before(v.ruledOut[address]) || v.dials.isBusy(address)
	})
}

// ruleOut keeps a node out of the surveys for a time that grows with the fleet. Distances seldom change, and the
// rate of surveys at a node then hardly depends on the number of agents.
func (v *surveyor) ruleOut(r *measurement) {
	v.ruledOut[r.node.address] = time.Now().Add(v.scaled(min(minRuledOutTime+200*v.fleet.loginTime(), maxRuledOutTime)))
}
