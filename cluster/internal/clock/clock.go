// Package clock provides the cluster's time, with which the leader stamps log entries and reads.
//
// Deadlines are absolute, and keys expire by the log's clock, the latest timestamp in the log. A single leader whose
// clock is an hour ahead would therefore expire every session at once, on all nodes. So no node's clock is trusted
// alone. Every node asks all others for the time twice a second, and computes the median of the voters' clocks. The
// cluster's time is the leader's own clock, clamped to that median plus or minus half of MaxClockSkew. These rules
// apply:
//
//  1. The cluster's time is unknown until the clocks of a majority of the voters are known, and the leader proposes
//     nothing until then. Otherwise the first entries of a leader with a wrong clock would go unchecked. Once known,
//     the time stays known.
//  2. Each leader stays within half of MaxClockSkew of the median. While most clocks are right, no deadline is
//     therefore off by more than MaxClockSkew plus the measurement error, even across a change of leader.
//  3. Readings are stored relative to this process's monotonic time. Otherwise a step of its own wall clock would shift
//     the remembered readings along with it, and go unnoticed.
//  4. Of an even number of clocks the earlier middle one counts, because a late expiry does less harm than an early
//     one. But the slowest clock is left out if it is more than MaxClockSkew behind the log.
//  5. If most clocks were ahead and are then corrected, the log's clock would stand still, and nothing would expire.
//     After a second the leader therefore sets it back with a log entry (clockCorrector). That entry takes effect only
//     once all expired keys are deleted, so none comes back. Deadlines stay as they are, so keys written while the
//     clocks were ahead expire that much later.
//  6. The cluster's time (Now) is never raised to the log's clock. Otherwise a leader that has not yet applied a
//     correction would undo it.
//
// A leader whose clock is skewed also hands over (package leadership). A single node trusts its own clock.
//
// TestClockIsLimited, TestWrongClock and TestClocksThatWereAhead guard these rules. See
// docs/internals/keyspace.md#time-and-clocks.
package clock

import (
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/tick"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Clock measures the clocks of the other nodes, and provides the cluster's time. The package comment has the rules.
type Clock struct {
	Deps

	*comparer

	whenKnown, eachRound []func() // callbacks of OnKnown and AfterRound; not modified once the bus runs
}

// Deps lists the dependencies of a Clock.
type Deps struct {
	*base.Env
	Bus      *bus.Bus
	Peers    *bus.Peers
	Group    *consensus.Group
	Leader   *route.Leader
	Distance *route.Distance
	Machine  *fsm.Machine

	// Own returns this node's wall clock in Unix milliseconds. It is cluster.Config.Clock, and MaxClockSkew is the
	// setting of the same name.
	Own          func() int64
	MaxClockSkew time.Duration
}

// New returns a Clock, and registers its messages with the bus.
func New(deps Deps) *Clock {
	c := &Clock{Deps: deps, comparer: newComparer(deps.Own, deps.MaxClockSkew, deps.ElectionTimeout)}
	c.Peers.OnLinkUp(c.askClock)
	c.Bus.Register(rpc.Clock, bus.Inline, c.handleClock)
	return c
}

// OnKnown registers f to be called when the cluster's time first becomes known. It must be called before the bus
// starts, and f must not block.
func (c *Clock) OnKnown(f func()) { c.whenKnown = append(c.whenKnown, f) }

// AfterRound registers f to be called after each periodic comparison of the clocks, always by the same goroutine. It
// must be called before Start.
func (c *Clock) AfterRound(f func()) { c.eachRound = append(c.eachRound, f) }

// Start begins to compare the nodes' clocks every Interval.
func (c *Clock) Start() { go c.watchClocks() }

// Skew returns how far a node's clock is ahead of the voters' median (negative if behind). off reports whether the
// difference certainly exceeds half of MaxClockSkew. ok is false if the node's clock or the median is not known.
func (c *Clock) Skew(id string) (by time.Duration, off, ok bool) { return c.skew(id, c.NodeID) }

// IsRight reports whether a node's clock is known, and is not skewed according to Skew.
func (c *Clock) IsRight(id string) bool {
	_, off, ok := c.Skew(id)
	return ok && !off
}

// watchClocks runs until the node closes. In each Interval it samples the other nodes' clocks, logs those that are
// skewed, and calls the callbacks of AfterRound.
func (c *Clock) watchClocks() {
	for {
		for _, l := range c.Peers.AllLinks() {
			c.askClock(l)
		}
		c.compareClocks()
		c.warnOfClocks()
		for _, act := range c.eachRound {
			act()
		}
		select {
		case <-tick.Next(Interval / 5):
			// Update route.Distance only after a pause in which the clock requests can be answered, because the update
			// would lengthen their measured round trips.
			c.Distance.Update()
		case <-c.Ctx.Done():
		}
		select {
		case <-tick.Next(Interval):
		case <-c.Ctx.Done():
			return
		}
	}
}

// askClock asks the node at the other end of a link for its clock, without waiting. The answer updates the median, and
// also serves as a sample of the link's round-trip time.
func (c *Clock) askClock(l *bus.Link) {
	id := l.Peer.NodeID
	if !c.ask(id) {
		return
	}
	asked := c.elapsed()
	l.Send(rpc.Clock, nil, func(answer []byte, err error) {
		d := wire.Decoder{Buf: answer}
		reading := int64(d.Uint())
		if err == nil {
			err = d.Err
		}
		if err == nil {
			l.NoteRoundTrip(c.elapsed() - asked)
			const again = 7
			l.Remeasure(rpc.Clock, again)
		}
		c.answer(id, asked, reading, err)
		c.compareClocks()
	})
}

func (c *Clock) handleClock(*wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) {
		var e wire.Encoder
		e.Uint(uint64(c.Own()))
		return e.Buf, nil
	}
}

func (c *Clock) compareClocks() {
	members := c.Group.Members()
	c.comparing.Lock()
	defer c.comparing.Unlock()
	c.corrected(c.Machine.ClockSetBack())
	if len(members) == 0 {
		return
	}
	first := c.compare(c.NodeID, members, c.Machine.Clock())
	if first {
		for _, tell := range c.whenKnown {
			tell()
		}
	}
}

func (c *Clock) warnOfClocks() {
	for _, server := range c.Group.Members() {
		id := string(server.ID)
		by, off, ok := c.Skew(id)
		if !ok || !c.shouldLog(id, off) {
			continue
		}
		if off {
			c.Log.Warn("clock skew from the voters' median exceeds the limit", "of", id, "by", by, "max-clock-skew", c.MaxClockSkew)
		} else {
			c.Log.Info("clock skew is within the limit again", "of", id, "by", by)
		}
	}
}
