package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"holdfast/cluster/internal/pace"
	"holdfast/internal/ctxtime"
)

const (
	stuckRequest  = 400 * time.Millisecond // after which the agent tries its path, however recently it has done so
	slowPause     = 3 * time.Second        // between two trials because of requests that are merely slow
	declinedPause = 2 * time.Second        // wrong passwords slow down all logins from this host
	lookInterval  = pace.Round / 4         // at the gauges of a comparison
	stalledLooks  = 3                      // in a row, because after an election the paths recover one after the other
)

// slowMoves is shunned like an address, so that each further move away from a slow path waits longer.
const slowMoves = "slow"

// doubt tells umpire that a request has waited for some time. It does not block.
func (n *node) doubt(waited time.Duration) {
	select {
	case n.doubts <- waited:
	default:
	}
}

// departure is a failover to a node that has been found already.
type departure struct {
	to  *node
	why error
}

// umpire finds out why requests wait at a node that is alive, until the agent leaves it. A request may be slow by its nature, or at
// every node. So umpire times a trial, and if that is slow too, compares the paths through all nodes. It hands the result to watch.
func (s *nodes) umpire(current *node, moves chan<- *move, departures chan<- departure) {
	var tried time.Time
	var usual usualPace
	for {
		var waited time.Duration
		select {
		case waited = <-current.doubts:
		case <-current.used.Done():
			return
		}
		best := usual.at(time.Now())
		isDue := waited >= stuckRequest || time.Since(tried) >= slowPause
		if !isDue || !pace.Slow(waited, best) || !s.hasTrials() {
			continue
		}
		switch takes := s.timePath(current.used, current, max(answerTimeout, 16*best)); {
		case takes == 0:
			ctxtime.Sleep(current.used, declinedPause)
		case pace.Slow(takes, best):
			found := s.compare(current, moves, departures)
			usual.add(found, time.Now())
		}
		tried = time.Now()
		ctxtime.Sleep(current.used, stuckRequest)
	}
}

// usualPace spares a cluster whose paths are all long most comparisons. It trusts a result only once that has held for a while,
// because all paths are slow too until a limping leader is replaced.
type usualPace struct {
	best        time.Duration
	first, last time.Time // of the comparisons that have confirmed it
}

const usualFor = 30 * time.Second

func (u *usualPace) add(best time.Duration, now time.Time) {
	if best > 2*u.best || now.Sub(u.last) > 2*usualFor {
		u.first = now
	}
	u.best, u.last = best, now
}

// at returns the time of the best path, or 0 if the agent has to find that out.
func (u *usualPace) at(now time.Time) time.Duration {
	if u.last.Sub(u.first) < usualFor || now.Sub(u.last) > usualFor {
		return 0
	}
	return u.best
}

// compare runs trials on all paths until the present one has proved good enough, or the agent leaves it. It returns the best time.
func (s *nodes) compare(current *node, moves chan<- *move, departures chan<- departure) time.Duration {
	ctx, cancel := context.WithCancel(current.used)
	defer cancel()
	own, others := s.tryPaths(ctx, current)
	var record pace.Record
	for look, stalled := 1, 0; ctx.Err() == nil && !own.declined.Load(); look++ {
		ctxtime.Sleep(ctx, lookInterval)
		elapsed := time.Duration(look) * lookInterval
		takes := own.gauge.Read()
		better, could := fastest(others)
		own.onlyNode.Store(better == nil && elapsed >= pace.Round)
		stalled++
		if better == nil || !pace.Stalled(takes, could, pace.Standstill) {
			stalled = 0
		}
		if stalled >= stalledLooks {
			s.depart(ctx, newNode(better.node.address), takes, departures)
		}
		if elapsed%pace.Round != 0 {
			continue
		}
		record.Add(better != nil && pace.Slow(takes, could))
		switch {
		case record.Limps && better != nil && !s.isShunned(slowMoves):
			s.agent.limitedLog.Warn("the path through this node is slow", "node", current.address, "takes", takes, "possible", could)
			s.moveOn(current, others, takes, moves)
		case record.IsClean() && own.serves.Load() && elapsed >= 2*pace.Round:
			return min(takes, could, stuckRequest/4)
		}
	}
	return 0
}

// tryPaths begins trials through every node, which go on until ctx ends.
func (s *nodes) tryPaths(ctx context.Context, current *node) (own *path, others []*path) {
	own = s.pathThrough(current)
	for _, address := range s.addresses() {
		if address != current.address {
			others = append(others, s.pathThrough(newNode(address)))
		}
	}
	for _, p := range append(others, own) {
		s.agent.wg.Go(func() { p.keepTrying(ctx) })
	}
	return own, others
}

// fastest returns nil if no path serves.
func fastest(paths []*path) (best *path, takes time.Duration) {
	for _, p := range paths {
		if t := p.gauge.Read(); p.serves.Load() && (best == nil || t < takes) {
			best, takes = p, t
		}
	}
	return best, takes
}

// moveOn offers a move to the fastest node that is ready, among those that are much faster than the present one.
func (s *nodes) moveOn(current *node, paths []*path, takes time.Duration, moves chan<- *move) {
	for p, could := fastest(paths); p != nil && pace.Slow(takes, could); p, could = fastest(paths) {
		next := newNode(p.node.address)
		if s.visit(current.used, next) && isReady(next.monitor) {
			s.shun(slowMoves)
			s.offer(current, &reading{node: next, distance: next.monitor.welcome.roundTrip}, moves)
			return
		}
		next.close()
		paths = slices.DeleteFunc(slices.Clone(paths), func(other *path) bool { return other == p })
	}
}

func (s *nodes) depart(ctx context.Context, to *node, waited time.Duration, departures chan<- departure) {
	if !s.visit(ctx, to) {
		return
	}
	why := fmt.Errorf("a trial has not reached the leader through it for %v, but does through %s", waited.Round(time.Millisecond), to.address)
	select {
	case departures <- departure{to, why}:
	case <-ctx.Done():
		to.close()
	}
}

// wouldLimp reports whether the path through a node is much slower than the present one. Its distance does not show that.
func (s *nodes) wouldLimp(next, current *node) bool {
	if !s.hasTrials() {
		return false
	}
	takes := s.timePath(current.used, next, busyTimeout)
	return pace.Slow(takes, 0) && pace.Slow(takes, s.timePath(current.used, current, busyTimeout))
}
