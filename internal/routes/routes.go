// Package routes counts requests by the route (code path) that they take, for the metrics.
// docs/internals/architecture.md#routes gives the condition for each route.
package routes

import "sync/atomic"

// Route is one of the code paths that a request can take through a connection, an agent or a node.
type Route int

// These are the routes. A command takes one of Batch, Chain, InflightRead and LocalTouch at its connection, and the
// remaining routes describe how it runs at the nodes.
const (
	Batch Route = iota
	Chain
	InflightRead
	LocalTouch

	TouchRead
	Entry
	ForwardedWrite
	OfferedWrite
	LeaderRead
	ReadIndex
	ReadOrIndex
	ForwardedRead
	StaleRead

	count
)

// String returns the route's label in the metrics.
func (r Route) String() string {
	return [count]string{
		Batch: "batch", Chain: "chain", InflightRead: "read_flight", LocalTouch: "local_touch", TouchRead: "touch_read",
		Entry: "entry", ForwardedWrite: "forwarded_write", OfferedWrite: "offered_write",
		LeaderRead: "leader_read", ReadIndex: "read_index", ReadOrIndex: "read_or_index", ForwardedRead: "forwarded_read", StaleRead: "stale_read",
	}[r]
}

// Counter counts, for each route, the requests that it has answered and those that fell back to another route. It is
// safe for concurrent use.
type Counter struct {
	answered, turnedBack [count]atomic.Int64
}

// Add records how many requests have tried route r, and how many of them the route has answered. The rest count as
// having fallen back to another route.
func (c *Counter) Add(r Route, tried, answered int) {
	c.answered[r].Add(int64(answered))
	if tried > answered {
		c.turnedBack[r].Add(int64(tried - answered))
	}
}

// Total holds a route's counts: the requests that it has answered, and those that fell back to another route
// (TurnedBack).
type Total struct {
	Answered, TurnedBack int64
}

// Total returns the counts of route r.
func (c *Counter) Total(r Route) Total { return Total{c.answered[r].Load(), c.turnedBack[r].Load()} }

// Totals maps routes to their counts.
type Totals map[Route]Total

// Totals returns the counts of the routes from first to last, inclusive.
func (c *Counter) Totals(first, last Route) Totals {
	totals := Totals{}
	for r := first; r <= last; r++ {
		totals[r] = c.Total(r)
	}
	return totals
}
