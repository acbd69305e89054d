// Package clock gives log entries and reads their time, which follows the median of the voters' clocks. See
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

// Clock measures the clocks of the other nodes, and tells the cluster's time.
type Clock struct {
	Deps

	*clocks

	whenKnown, eachRound []func() // do not change once the bus runs
}

// Deps is what a Clock is given.
type Deps struct {
	*base.Env
	Bus      *bus.Bus
	Peers    *bus.Peers
	Group    *consensus.Group
	Leader   *route.Leader
	Distance *route.Distance
	Machine  *fsm.Machine

	// Settings, which cluster.Config describes.
	Own          func() int64
	MaxClockSkew time.Duration
}

// New returns a Clock, and registers its messages with the bus.
func New(deps Deps) *Clock {
	c := &Clock{Deps: deps, clocks: newClocks(deps.Own, deps.MaxClockSkew, deps.ElectionTimeout)}
	c.Peers.OnLinkUp(c.askClock)
	c.Bus.Register(rpc.Clock, bus.Inline, c.handleClock)
	return c
}

// OnKnown has f called when the time becomes known. It must precede the start of the bus, and f must not block.
func (c *Clock) OnKnown(f func()) { c.whenKnown = append(c.whenKnown, f) }

// AfterRound has f called after each regular comparison, always by the same goroutine. It must precede Start.
func (c *Clock) AfterRound(f func()) { c.eachRound = append(c.eachRound, f) }

// Start begins the regular comparisons.
func (c *Clock) Start() { go c.watchClocks() }

// Skew returns how far a node's clock is from the median, and whether that is too far. ok is false if it is not known.
func (c *Clock) Skew(id string) (by time.Duration, off, ok bool) { return c.skew(id, c.NodeID) }

// IsRight reports whether a node's clock is known, and is not off.
func (c *Clock) IsRight(id string) bool {
	_, off, ok := c.Skew(id)
	return ok && !off
}

// watchClocks runs as long as this node does. It measures the clocks, warns of those that are off,
// and calls those of AfterRound.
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
		case <-tick.Next(Interval / 5): // after the round trips, which the work would lengthen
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

// askClock asks the node at the other end of a link for its clock.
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
