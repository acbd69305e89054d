// Package overlap implements the overlap rule, which decides for nodes and agents how many messages may be in flight at
// a time.
//
// Between zones, waiting for the previous message adds about half a round trip at each step of a request. But every
// further message costs processor time, and every further log entry an fsync on each node, so on a fast network or
// under heavy load it is quicker to wait and batch. The rule is to send a further message only if it costs less, in
// processor and disk time, than the wait that it saves.
//
// A process measures its Path. Processor time is counted in thread wakeups: about 9 for a message, and 30 for an entry.
// Plan.Next derives one of three modes, and Plan.Reads, Plan.Batches and Plan.Entries give the limits that follow:
//
//   - nearby: a round trip takes no longer than processing a message. Each sender has one batch in flight, and the
//     leader one entry.
//   - batched: the nodes are distant, but a round trip is at most the processor time of four entries, and an entry per
//     request would take at least 55 % of a processor. Batches and entries still go one at a time, but reads overlap,
//     and commit offers and chains save round trips.
//   - pipelined: the nodes are distant otherwise. Batches and entries overlap too.
//
// The rule has these properties:
//
//  1. It affects only speed, never correctness, so processes need not agree on a mode, and may change it at any time.
//  2. These thresholds have hysteresis: once the nodes count as distant, a message's cost is divided by 1.5, and in
//     pipelined mode an entry's cost is halved in both of its tests. Otherwise measurement noise would flip the mode.
//  3. The mode ignores the time that threads wait for a processor. Overlapping itself lengthens that wait, so the mode
//     would oscillate.
//  4. At most MaxReads and MaxWrites messages are in flight, which bounds memory and an agent's connections.
//  5. Overlapping entries are spaced by an fsync, their processor time at the leader, or a twelfth of the commit time
//     (a round trip plus an fsync), whichever is longest (see Spacer). Otherwise they would only queue at a disk or a
//     processor, and a burst would use up the window.
//
// TestModes, TestRuleDoesNotOscillate and TestModeFollowsLoad guard the choice of mode. See
// docs/internals/replication.md#the-overlap-rule.
package overlap

import (
	"math"
	"time"
)

// Path holds the measurements of the path that requests take. A field is 0 while it is unknown.
type Path struct {
	Trip   time.Duration // shortest recent round-trip time
	Fsync  time.Duration // typical duration of a write to the log, with its fsync
	Wakeup Wakeup
	Rate   float64 // requests per second that enter the log
}

// Plan is the overlap rule's decision for a measured Path. The zero Plan allows only one message of each kind in
// flight.
type Plan struct {
	Path

	// Distant is true if a round trip takes longer than the processors need for a message. It then pays to save round
	// trips with commit offers, chains and overlapping reads. Otherwise the round trip is itself mostly processor time,
	// as on loopback.
	Distant bool

	// Pipelined is true if several write batches and log entries may be in flight too. Otherwise each waits for the
	// previous one, and takes all that has arrived meanwhile. That is faster if requests arrive more often than entries
	// could be made, and few entries fit into a round trip.
	Pipelined bool
}

// These constants are the thread wakeups that a message or a log entry causes, in all processes together. The wakeups
// are most of what a small message costs.
const (
	messageWakeups = 9 // wakeups for a read or a batch, including its answer
	entryWakeups   = 30
	leaderWakeups  = entryWakeups / 2 // the leader's share of an entry; the followers do the rest in parallel
)

// MaxReads and MaxWrites are the most read messages, and the most batches or entries, that one sender may have in
// flight. They bound memory and an agent's connections.
const (
	MaxReads  = 8
	MaxWrites = 16
)

// extraInFlight is added to the number of messages that fit into a round trip, as headroom for messages that happen to
// coincide.
const extraInFlight = 2

// Next returns the plan for a newly measured path, given the previous plan p. Two things keep the plan from
// oscillating: Distant and Pipelined each have hysteresis, and neither depends on the time that threads wait for a
// processor, which overlapping itself lengthens.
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
	keepsUp := path.Rate*entry.Seconds() < 0.55
	distant := path.Trip > message
	return Plan{Path: path, Distant: distant, Pipelined: distant && (manyFit || keepsUp)}
}

// Mode returns the name of the plan's mode, as INFO raft shows it: "nearby", "batched" (Distant only) or "pipelined".
func (p Plan) Mode() string {
	switch {
	case p.Pipelined:
		return "pipelined"
	case p.Distant:
		return "batched"
	}
	return "nearby"
}

// Limit says how a sender may overlap its messages of one kind, such as batches or log entries.
type Limit struct {
	Window int           // maximum number of messages in flight; at least 1
	Gap    time.Duration // minimum mean time between overlapping messages: see Spacer
	Burst  time.Duration // how much unused Gap time may accumulate, so that coinciding messages need not wait
	Linger time.Duration // with a Window of 1, how long a message may wait for more requests: see outbox.Delay
}

// Reads returns how many read messages a sender may have in flight.
func (p Plan) Reads() int {
	if !p.Distant {
		return 1
	}
	return int(min(extraInFlight+p.Trip/max(p.cost(messageWakeups), 1), MaxReads))
}

// Batches returns the limit for the write batches that a follower or an agent sends to the leader. They need no gap,
// because the leader combines them into entries. Their window narrows while threads wait for a processor.
func (p Plan) Batches() Limit {
	if !p.Pipelined {
		return p.oneAtATime(messageWakeups)
	}
	return Limit{Window: int(min(extraInFlight+(p.Trip+p.Fsync)/max(p.cost(messageWakeups), 1), MaxWrites))}
}

// Entries returns the limit for the leader's log entries. Entries that followed each other more closely than its Gap
// would only queue at a disk or a processor.
func (p Plan) Entries() Limit {
	if !p.Pipelined {
		return p.oneAtATime(leaderWakeups)
	}
	const share = MaxWrites * 3 / 4 // entries in flight under steady load; below MaxWrites, to leave headroom
	inFlight := p.Trip + p.Fsync
	gap := max(p.cost(leaderWakeups), p.Fsync, inFlight/share, 1)
	// The window has a margin of 50 %, because Trip is the shortest round trip, and most take longer.
	window := int(inFlight*3/2/gap) + extraInFlight
	return Limit{Window: min(window, MaxWrites), Gap: gap, Burst: extraInFlight * (gap - p.Fsync)}
}

// oneAtATime returns a Limit of one message in flight, for messages that cost the given number of thread wakeups.
// Between distant nodes, a message may wait for more requests for as long as a second message would take to process.
// Between nearby nodes the wait has no such bound, because the senders compete for the same processors.
func (p Plan) oneAtATime(wakeups time.Duration) Limit {
	if !p.Distant {
		return Limit{Window: 1, Linger: math.MaxInt64}
	}
	return Limit{Window: 1, Linger: p.cost(wakeups)}
}

// cost returns how long the given number of thread wakeups takes at present, including the wait for a processor.
func (p Plan) cost(wakeups time.Duration) time.Duration {
	return wakeups * (p.Wakeup.Run + p.Wakeup.Wait)
}

// LogIsFaster chooses between two ways to serve a connection under a touch policy, which lets redundant TTL extensions
// skip the log. It returns true if sending every command through the log in a chain (see outbox.Chain) is faster than
// skipping the log. commands and writes are the connection's rates per second.
//
// In a chain, every command batch waits for a log entry. Without a chain, only a batch with a write does, but each
// batch first waits for the previous one. On a connection that is always busy, that wait is estimated at a quarter of a
// round trip.
func (p Plan) LogIsFaster(commands, writes float64) bool {
	entry := (p.Fsync + p.cost(leaderWakeups)).Seconds()
	trip := p.Trip.Seconds()
	withWrite := writes * (trip + p.Fsync.Seconds())
	return commands*trip > 2 && trip/4 > entry*(1-withWrite)
}
