package agent

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
	"holdfast/internal/overlap"
)

// A distance is the shortest of several round trips, because load at either end only ever adds to a round trip.
const (
	samples     = 16
	samplePause = 5 * time.Millisecond // so that one stall does not spoil all samples
)

// distance returns the round trip to the node in use, or 0 if it is unknown.
func (s *nodes) distance() time.Duration {
	n, _ := s.state()
	return n.distance()
}

// plan returns the overlap rule's plan for the longer of the ways to the node and from there onwards, since their sum would make two
// short ways a long one. The costs are the node's, which does most of the work.
func (s *nodes) plan() overlap.Plan {
	toNode := s.distance()
	s.mu.Lock()
	defer s.mu.Unlock()
	plan := s.said.Plan
	path := plan.Path
	path.Trip = toNode - 2*slack(0) // the monitor's exchanges are few and do work, so they overstate it
	s.toNode = s.toNode.Next(path)
	plan.Trip = max(plan.Trip, toNode)
	plan.Distant = plan.Distant || s.toNode.Distant
	plan.Pipelined = plan.Pipelined || s.toNode.Pipelined
	return plan
}

// notePlan takes the plan in a node's answer.
func (s *nodes) notePlan(from *node, plan overlap.Plan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if from == s.current {
		s.said.Plan = plan
	}
}

// legacyPlan returns how a node of release 0.3.0 overlaps, which tells only its round trip.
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

// leeway is what the agent adds to its timeouts at a node, so that it takes neither a far nor an erratic one for dead.
func (n *node) leeway() time.Duration {
	slowest := time.Duration(n.trips.most.Load())
	return 2 * min(slowest, n.distance()+answerTimeout)
}

// reachTimeout returns the time for each step of opening a connection. At a node of unknown distance, that is a share of
// Config.Timeout, which therefore decides how far away nodes may be.
func (a *Agent) reachTimeout(n *node) time.Duration {
	const share = 20
	if n.distance() == 0 {
		return max(dialTimeout, a.config.Timeout/share)
	}
	return dialTimeout + n.leeway()
}

// roundTrips has the monitor's latest exchanges with the node in use. Only the goroutine that watches the node adds any.
type roundTrips struct {
	latest      []time.Duration
	least, most atomic.Int64 // each a time.Duration
}

func (r *roundTrips) add(trip time.Duration) {
	r.latest = append(r.latest, trip)
	r.latest = r.latest[max(0, len(r.latest)-samples):]
	r.least.Store(int64(slices.Min(r.latest)))
	r.most.Store(int64(slices.Max(r.latest)))
}

// reading is the outcome of measuring one node.
type reading struct {
	node     *node
	process  string // see conn
	distance time.Duration

	// doubt is how far the quickest quarter of the samples are apart. If they do not agree, even the quickest has probably waited
	// for a processor, and the node may be nearer by about as much.
	doubt time.Duration
}

// measure pings a node on a connection of its own, without a login. It returns nil if the node does not answer.
func (s *nodes) measure(ctx context.Context, n *node) *reading {
	var trips []time.Duration
	c, err := s.agent.reach(ctx, n, false, func(c *conn) error {
		for range samples {
			ctxtime.Sleep(ctx, samplePause)
			begun := time.Now()
			_, err := c.do(ping(0)...)
			if isBroken(err) { // the error reply of a node before protocol 2 takes a round trip as well
				return err
			}
			trips = append(trips, time.Since(begun))
		}
		return nil
	})
	if err != nil {
		return nil
	}
	c.Close()
	slices.Sort(trips)
	return &reading{node: n, process: c.process, distance: trips[0], doubt: trips[samples/4-1] - trips[0]}
}

// ping returns the command that tells a node its distance: see agentPing in package resp.
func ping(distance time.Duration) []string {
	return []string{agentproto.Command, agentproto.NamePing, string(agentproto.Ping{Distance: distance}.Encode())}
}

// distanceReport returns what the monitor sends before its question, for the console. A node before protocol 2 would count it
// as an error.
func (n *node) distanceReport() []string {
	if n.monitor.process == "" {
		return nil
	}
	return ping(n.distance())
}

// slack is by how much two measurements of a distance may differ. Twice that is less than the 0.3 ms between close zones.
func slack(distance time.Duration) time.Duration { return max(100*time.Microsecond, distance/6) }

// ties reports whether a node is about as near as another, or nearer.
func ties(distance, other time.Duration) bool { return distance <= other+slack(other) }

// isWorthLeaving reports whether another node is clearly nearer than this one. Once a survey has chosen this one, that takes twice
// the difference that ties allows, so that a distance which wavers around a limit does not move the agent back and forth. A node
// that merely answered first has no such advantage, or chance would decide where the agent stays.
func (n *node) isWorthLeaving(here, there time.Duration) bool {
	if n.isChosen {
		return there+2*slack(there) < here
	}
	return !ties(here, there)
}
