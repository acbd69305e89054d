package agent

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
	"holdfast/internal/overlap"
)

// The agent measures its distance to a node as the shortest of several round trips, because load at either end only
// ever lengthens a round trip.
const (
	samples     = 16
	samplePause = 5 * time.Millisecond // pause between samples, so that one stall does not spoil all of them
)

// distance returns the round trip to the node in use, or 0 if it is unknown.
func (s *nodes) distance() time.Duration {
	n, _ := s.state()
	return n.distance()
}

// plan returns how many messages may be in flight: see package overlap. It judges by the longer of two paths, from the
// agent to its node and from there to the leader or quorum, because their sum would make two short paths look like a
// long one. The processing costs are those of the node, which does most of the work.
func (s *nodes) plan() overlap.Plan {
	toNode := s.distance()
	s.mu.Lock()
	defer s.mu.Unlock()
	plan := s.lastWelcome.Plan
	path := plan.Path
	// Subtract an allowance from the measured round trip to the node, which overstates the distance because it comes
	// from only a few health checks and includes the node's processing time.
	path.Trip = toNode - 2*tolerance(0)
	s.toNode = s.toNode.Next(path)
	plan.Trip = max(plan.Trip, toNode)
	plan.Distant = plan.Distant || s.toNode.Distant
	plan.Pipelined = plan.Pipelined || s.toNode.Pipelined
	return plan
}

// notePlan records the overlap plan (see package overlap) from an answer to AGENT WRITE, if that came from the node in
// use.
func (s *nodes) notePlan(from *node, plan overlap.Plan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if from == s.current {
		s.lastWelcome.Plan = plan
	}
}

// legacyPlan returns the overlap plan of a node of release 0.3.0, which reports only its round trip to the leader.
func legacyPlan(trip time.Duration) overlap.Plan {
	distant := outbox.Overlap(trip) > 1
	return overlap.Plan{Path: overlap.Path{Trip: trip, Wakeup: overlap.UsualWakeup()}, Distant: distant, Pipelined: distant}
}

func (n *node) distance() time.Duration {
	if n == nil {
		return 0
	}
	return time.Duration(n.trips.least.Load())
}

// timeoutMargin returns what the agent adds to its timeouts at a node, so that neither distance nor jitter makes the
// node look dead. The margin is twice the slowest recent round trip, after capping that round trip at the shortest one
// plus answerTimeout.
func (n *node) timeoutMargin() time.Duration {
	slowest := time.Duration(n.trips.most.Load())
	return 2 * min(slowest, n.distance()+answerTimeout)
}

// openTimeout returns the timeout for each step of opening a connection. For a node of unknown distance it grows with
// Config.Timeout, which therefore decides how far away nodes may be.
func (a *Agent) openTimeout(n *node) time.Duration {
	const share = 20
	if n.distance() == 0 {
		return max(dialTimeout, a.config.Timeout/share)
	}
	return dialTimeout + n.timeoutMargin()
}

// roundTrips holds the round-trip times of the latest health checks of a node. Only one goroutine at a time calls add,
// and any may read least and most.
type roundTrips struct {
	latest      []time.Duration
	least, most atomic.Int64 // the shortest and the longest of latest, in nanoseconds
}

func (r *roundTrips) add(trip time.Duration) {
	r.latest = append(r.latest, trip)
	r.latest = r.latest[max(0, len(r.latest)-samples):]
	r.least.Store(int64(slices.Min(r.latest)))
	r.most.Store(int64(slices.Max(r.latest)))
}

// measurement is the result of measuring the round-trip time (distance) to one node.
type measurement struct {
	*conn    // the connection that was measured, which is still open
	distance time.Duration

	// spread is the range of the fastest quarter of the samples. If those samples disagree, even the fastest has
	// probably waited for a processor, so the true distance may be shorter by about spread.
	spread time.Duration
}

// measure pings a node on the connection c, which needs no login. It returns nil if the node does not answer.
func measure(ctx context.Context, c *conn) *measurement {
	defer context.AfterFunc(ctx, c.Close)()
	var trips []time.Duration
	for range samples {
		ctxtime.Sleep(ctx, samplePause)
		begun := time.Now()
		_, err := c.do(ping(agentproto.Ping{})...)
		if isBroken(err) { // an error reply, as from a node of protocol 1, measures the round trip just as well
			c.Close()
			return nil
		}
		trips = append(trips, time.Since(begun))
	}
	slices.Sort(trips)
	return &measurement{conn: c, distance: trips[0], spread: trips[samples/4-1] - trips[0]}
}

// ping returns the command line of AGENT PING.
func ping(message agentproto.Ping) []string {
	return []string{agentproto.Command, agentproto.NamePing, string(message.Encode())}
}

// checkPing returns the AGENT PING that precedes each health check of n. It tells the node the agent's round-trip time
// to it, whether the agent refuses clients, and why it is not ready. The result is nil for a node of agent protocol 1,
// which would count the unknown command as an error.
func (a *Agent) checkPing(n *node) []string {
	if n.monitorConn.runID == "" {
		return nil
	}
	message := agentproto.Ping{Distance: n.distance()}
	if trouble := a.trouble(); !trouble.IsWithoutNode() { // such a trouble has just ended
		message.Trouble = trouble
	}
	if a.config.Refused != nil {
		message.Refused = uint32(min(a.config.Refused(), math.MaxInt32))
	}
	return ping(message)
}

// tolerance returns by how much two measurements of the same distance may differ. Its minimum is so small that even
// twice that is below 0.3 ms, the round trip between close availability zones.
func tolerance(distance time.Duration) time.Duration { return max(100*time.Microsecond, distance/6) }

// ties reports whether distance is at most other, within the tolerance of a measurement.
func ties(distance, other time.Duration) bool { return distance <= other+tolerance(other) }

// isWorthLeaving reports whether another node, at distance there, is clearly nearer than n, at distance here. If the
// agent has deliberately moved to n, the difference must be twice the tolerance, so that a distance near the limit does
// not make the agent flap. If n was merely the first to answer at startup or in a failover, the plain tolerance
// suffices, or chance would decide where the agent stays.
func (n *node) isWorthLeaving(here, there time.Duration) bool {
	if n.reachedByMove {
		return there+2*tolerance(there) < here
	}
	return !ties(here, there)
}
