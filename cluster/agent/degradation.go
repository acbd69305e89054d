package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"holdfast/cluster/internal/degradation"
	"holdfast/internal/ctxtime"
)

const (
	stuckRequest   = 400 * time.Millisecond // a request that waits this long triggers a probe even during slowPause
	slowPause      = 3 * time.Second        // minimum interval between probes for requests that wait less than stuckRequest
	declinedPause  = 2 * time.Second        // pause after a node refuses a probe or the login for it, since nodes throttle failed logins
	sampleInterval = degradation.Round / 4  // interval at which comparePaths reads the latencies of the paths
	stalledSamples = 3                      // consecutive stalled samples before a failover, since paths recover unevenly after an election
)

// slowMoves is a special key in nodes.holdDowns, whose other keys are node addresses. Its entry is the backoff for
// moving away from a node whose path to the leader is slow, so that each such move waits longer than the previous one.
const slowMoves = "slow"

// reportSlow tells detectDegradation how long a request has waited. It drops the report instead of blocking.
func (n *node) reportSlow(waited time.Duration) {
	select {
	case n.slowReports <- waited:
	default:
	}
}

// failoverPlan is a proposal to fail over to a node at which the agent has already logged in. monitorNode carries it
// out.
type failoverPlan struct {
	to  *node
	why error
}

// detectDegradation finds out why requests are slow at a node that is alive, until the agent leaves that node. A
// request may be expensive by itself, or slow at every node. The function therefore times a probe through the node to
// the leader, and if that is slow too, compares the paths through all nodes. If another node is better, it proposes a
// move or a failover on the given channels.
func (s *nodes) detectDegradation(current *node, moves chan<- *move, failovers chan<- failoverPlan) {
	var probedAt time.Time
	var baseline latencyBaseline
	for {
		var waited time.Duration
		select {
		case waited = <-current.slowReports:
		case <-current.used.Done():
			return
		}
		best := baseline.at(time.Now())
		isDue := waited >= stuckRequest || time.Since(probedAt) >= slowPause
		if !isDue || !degradation.Slow(waited, best) || !s.canProbe() {
			continue
		}
		switch latency := s.timePath(current.used, current, max(answerTimeout, 16*best)); {
		case latency == 0:
			ctxtime.Sleep(current.used, declinedPause)
		case degradation.Slow(latency, best):
			found := s.comparePaths(current, moves, failovers)
			baseline.add(found, time.Now())
		}
		probedAt = time.Now()
		ctxtime.Sleep(current.used, stuckRequest)
	}
}

// latencyBaseline remembers the latency of the best path to the leader, so that a cluster whose paths are all long does
// not keep triggering comparisons of the paths. It trusts a latency only after that has held for baselineWindow,
// because all paths are also slow until a degraded leader is replaced.
type latencyBaseline struct {
	best        time.Duration
	first, last time.Time // times of the first and the latest comparison that have confirmed best
}

const baselineWindow = 30 * time.Second

func (u *latencyBaseline) add(best time.Duration, now time.Time) {
	if best > 2*u.best || now.Sub(u.last) > 2*baselineWindow {
		u.first = now
	}
	u.best, u.last = best, now
}

// at returns the latency of the best path, or 0 if that is not yet confirmed or has expired.
func (u *latencyBaseline) at(now time.Time) time.Duration {
	if u.last.Sub(u.first) < baselineWindow || now.Sub(u.last) > baselineWindow {
		return 0
	}
	return u.best
}

// comparePaths probes the paths through all nodes to the leader. It proposes a failover if the current path stalls
// while another works, and a move if the current path stays much slower than another. Once the current path has proved
// good enough, it returns the best latency. It returns 0 if the agent leaves the node or the node refuses probes.
func (s *nodes) comparePaths(current *node, moves chan<- *move, failovers chan<- failoverPlan) time.Duration {
	ctx, cancel := context.WithCancel(current.used)
	defer cancel()
	own, others := s.probePaths(ctx, current)
	var record degradation.Record
	for sample, stalled := 1, 0; ctx.Err() == nil && !own.declined.Load(); sample++ {
		ctxtime.Sleep(ctx, sampleInterval)
		elapsed := time.Duration(sample) * sampleInterval
		latency := own.timer.Latency()
		better, bestLatency := fastest(others)
		own.onlyNode.Store(better == nil && elapsed >= degradation.Round)
		stalled++
		if better == nil || !degradation.Stalled(latency, bestLatency, degradation.StallThreshold) {
			stalled = 0
		}
		if stalled >= stalledSamples {
			s.proposeFailover(ctx, newNode(better.node.address), latency, failovers)
		}
		if elapsed%degradation.Round != 0 {
			continue
		}
		record.Add(better != nil && degradation.Slow(latency, bestLatency))
		switch {
		case record.Degraded && better != nil && !s.isHeldDown(slowMoves):
			s.agent.limitedLog.Warn("the path through this node is slow", "node", current.address, "takes", latency, "possible", bestLatency)
			s.moveToFaster(current, others, latency, moves)
		case record.IsClean() && own.serves.Load() && elapsed >= 2*degradation.Round:
			return min(latency, bestLatency, stuckRequest/4)
		}
	}
	return 0
}

// probePaths starts probing the path through every known node, until ctx ends.
func (s *nodes) probePaths(ctx context.Context, current *node) (own *path, others []*path) {
	own = s.pathThrough(current)
	for _, address := range s.addresses() {
		if address != current.address {
			others = append(others, s.pathThrough(newNode(address)))
		}
	}
	for _, p := range append(others, own) {
		s.agent.wg.Go(func() { p.keepProbing(ctx) })
	}
	return own, others
}

// fastest returns the working path with the lowest latency, or nil if no path works.
func fastest(paths []*path) (best *path, latency time.Duration) {
	for _, p := range paths {
		if t := p.timer.Latency(); p.serves.Load() && (best == nil || t < latency) {
			best, latency = p, t
		}
	}
	return best, latency
}

// moveToFaster proposes that the agent move to another node: the one with the fastest path to the leader, among those
// that accept the move (see isReady) and whose paths are much faster than the given latency.
func (s *nodes) moveToFaster(current *node, paths []*path, latency time.Duration, moves chan<- *move) {
	for p, bestLatency := fastest(paths); p != nil && degradation.Slow(latency, bestLatency); p, bestLatency = fastest(paths) {
		next := newNode(p.node.address)
		if s.openCandidate(current.used, next) && isReady(next.monitorConn) {
			s.holdDown(slowMoves)
			s.proposeMove(current, &measurement{node: next, distance: next.monitorConn.welcome.roundTrip}, moves)
			return
		}
		next.close()
		paths = slices.DeleteFunc(slices.Clone(paths), func(other *path) bool { return other == p })
	}
}

func (s *nodes) proposeFailover(ctx context.Context, to *node, waited time.Duration, failovers chan<- failoverPlan) {
	if !s.openCandidate(ctx, to) {
		return
	}
	why := fmt.Errorf("a trial has not reached the leader through it for %v, but does through %s", waited.Round(time.Millisecond), to.address)
	select {
	case failovers <- failoverPlan{to, why}:
	case <-ctx.Done():
		to.close()
	}
}

// isSlowerPath reports whether the path to the leader through next is much slower than the path through current. The
// agent's round trips to the two nodes would not reveal that.
func (s *nodes) isSlowerPath(next, current *node) bool {
	if !s.canProbe() {
		return false
	}
	latency := s.timePath(current.used, next, busyTimeout)
	return degradation.Slow(latency, 0) && degradation.Slow(latency, s.timePath(current.used, current, busyTimeout))
}
