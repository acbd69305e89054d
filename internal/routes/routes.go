// Package routes counts requests by the route that they take. docs/internals/architecture.md#routes has the condition for each.
package routes

import "sync/atomic"

// Route is one way through a connection, an agent or a node.
type Route int

// A command takes one of a connection's routes, and then those of the nodes.
const (
	Batch Route = iota
	Chain
	ReadFlight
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
		Batch: "batch", Chain: "chain", ReadFlight: "read_flight", LocalTouch: "local_touch", TouchRead: "touch_read",
		Entry: "entry", ForwardedWrite: "forwarded_write", OfferedWrite: "offered_write",
		LeaderRead: "leader_read", ReadIndex: "read_index", ReadOrIndex: "read_or_index", ForwardedRead: "forwarded_read", StaleRead: "stale_read",
	}[r]
}

// Counter is safe for concurrent use.
type Counter struct {
	answered, turnedBack [count]atomic.Int64
}

// Add counts requests that have tried a route. Those that were not answered have turned back.
func (c *Counter) Add(r Route, tried, answered int) {
	c.answered[r].Add(int64(answered))
	if tried > answered {
		c.turnedBack[r].Add(int64(tried - answered))
	}
}

// Total is what a Counter has counted for a route.
type Total struct {
	Answered, TurnedBack int64
}

// Total returns that of one route.
func (c *Counter) Total(r Route) Total { return Total{c.answered[r].Load(), c.turnedBack[r].Load()} }

// Totals has those of some routes.
type Totals map[Route]Total

// Totals returns those of the routes from first to last.
func (c *Counter) Totals(first, last Route) Totals {
	totals := Totals{}
	for r := first; r <= last; r++ {
		totals[r] = c.Total(r)
	}
	return totals
}
