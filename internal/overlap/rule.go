// Package overlap has the overlap rule, which decides for nodes and agents how many messages are in flight at a time.
//
// The rule is to send a further message only if it costs less, in processor and disk time, than the wait that it saves. It only
// affects speed, so processes need not agree on it. See docs/internals/replication.md#the-overlap-rule.
package overlap

import (
	"math"
	"time"
)

// Path is what has been measured of the way that requests take. A value is 0 while it is unknown.
type Path struct {
	Trip   time.Duration // the shortest recent round trip
	Fsync  time.Duration // of the log
	Wakeup Wakeup
	Rate   float64 // requests that enter the log in a second
}

// Plan is the rule's decision for a path. The zero Plan overlaps nothing.
type Plan struct {
	Path

	// Distant says that a round trip takes longer than the processors need for a message, so that it pays to save one with commit
	// offers, chains and overlapping reads. Otherwise the round trip is itself mostly processor time, as on loopback.
	Distant bool

	// Pipelined says that batches and entries overlap too. Otherwise each waits for the one before it, and takes all that has
	// arrived meanwhile. That is faster if requests come more often than entries could, and few entries fit into a round trip.
	Pipelined bool
}

// A small message costs mostly the wakeups of the threads that pass it on. These are their numbers, in all processes together.
const (
	messageWakeups = 9 // a read or a batch, and its answer
	entryWakeups   = 30
	leaderWakeups  = entryWakeups / 2 // the followers do the rest beside it
)

// The most that may be in flight, which bounds memory and an agent's connections.
const (
	MaxReads  = 8
	MaxWrites = 16
)

// spare is added to the messages that fit into a round trip, for those that merely coincide.
const spare = 2

// Next returns the plan that follows p on a path. Two things keep it from oscillating. Each decision stands until its comparison
// is clearly the other way, and neither looks at the wait for processors, which overlapping itself lengthens.
func (p Plan) Next(path Path) Plan {
	message := messageWakeups * path.Wakeup.Run
	entry := entryWakeups * path.Wakeup.Run
	if p.Distant {
		message = message * 2 / 3
	}
	if p.Pipelined {
		entry /= 2
	}
	manyFit := path.Trip > 4*entry
	keepsUp := path.Rate*entry.Seconds() < 0.75
	distant := path.Trip > message
	return Plan{Path: path, Distant: distant, Pipelined: distant && (manyFit || keepsUp)}
}

// Mode names the two decisions.
func (p Plan) Mode() string {
	switch {
	case p.Pipelined:
		return "pipelined"
	case p.Distant:
		return "batched"
	}
	return "nearby"
}

// Limit bounds the messages of one kind.
type Limit struct {
	Window int           // how many may be in flight, at least 1
	Gap    time.Duration // the mean time between two that overlap: see Spacer
	Burst  time.Duration // how much unused time may be saved up, so that messages that merely coincide do not wait
	Linger time.Duration // how long one that overlaps nothing may wait for more senders: see outbox.Delay
}

// Reads returns how many messages with reads may be in flight.
func (p Plan) Reads() int {
	if !p.Distant {
		return 1
	}
	return int(min(spare+p.Trip/max(p.cost(messageWakeups), 1), MaxReads))
}

// Batches limits the writes that a follower or an agent sends to the leader. They need no gap, because the leader joins them.
func (p Plan) Batches() Limit {
	if !p.Pipelined {
		return p.oneAtATime(messageWakeups)
	}
	return Limit{Window: MaxWrites}
}

// Entries limits the leader's log entries. Any that followed each other more closely would only queue at a disk or a processor.
func (p Plan) Entries() Limit {
	if !p.Pipelined {
		return p.oneAtATime(leaderWakeups)
	}
	const share = MaxWrites * 3 / 4 // so that a steady load does not use up the window
	inFlight := p.Trip + p.Fsync
	gap := max(p.cost(leaderWakeups), p.Fsync, inFlight/share, 1)
	window := int(inFlight*3/2/gap) + spare // most round trips are longer than the shortest
	return Limit{Window: min(window, MaxWrites), Gap: gap, Burst: spare * (gap - p.Fsync)}
}

// oneAtATime lets a message wait for more senders for as long as a second one would take. On a short path the wait has no such
// bound, because the senders need the same processors.
func (p Plan) oneAtATime(wakeups time.Duration) Limit {
	if !p.Distant {
		return Limit{Window: 1, Linger: math.MaxInt64}
	}
	return Limit{Window: 1, Linger: p.cost(wakeups)}
}

// cost returns how long some wakeups take at present.
func (p Plan) cost(wakeups time.Duration) time.Duration {
	return wakeups * (p.Wakeup.Run + p.Wakeup.Wait)
}

// LogIsFaster reports whether a connection is served sooner in a chain, where every batch waits for an entry, than under its touch
// policy, where batches wait for each other. That adds a quarter of a round trip to a command if others are always on their way, and
// saves nothing for a batch that has a write anyway. commands and writes are the connection's rates in a second.
func (p Plan) LogIsFaster(commands, writes float64) bool {
	entry := (p.Fsync + p.cost(leaderWakeups)).Seconds()
	trip := p.Trip.Seconds()
	withWrite := writes * (trip + p.Fsync.Seconds())
	return commands*trip > 2 && trip/4 > entry*(1-withWrite)
}
