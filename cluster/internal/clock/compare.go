package clock

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/fsm"
)

// clocks compares the clocks of the nodes. Every node asks all others for the time again and again.
// It stores the answers relative to its own monotonic time, which nobody can set. So it notices at
// once when a clock is moved, even its own.
//
// A leader uses its own clock as the cluster's time, but limits it: the time differs from the
// median of the voters' clocks by at most half of Config.MaxClockSkew. So no deadline is early by
// more than MaxClockSkew, even if the leader changes: the time of one leader may have been half of
// it behind, and that of the next one half of it ahead.
type clocks struct {
	own          func() int64
	maxSkew      int64         // Config.MaxClockSkew, in milliseconds
	maxRoundTrip time.Duration // an answer that took longer says nothing: see answer
	start        time.Time

	// medianAt is median.at, or unknown until the clocks of a majority of the voters have been
	// known at the same time. If fewer are known later, it keeps its value.
	medianAt atomic.Int64

	comparing sync.Mutex // keeps a timestamp from before a correction out of a comparison after it

	mu      sync.Mutex
	latest  int64      // the last timestamp in the log, converted like a clock
	setBack fsm.Millis // Machine.ClockSetBack when latest was set
	current bool       // the last comparison knew the clocks of a majority
	median  clock
	others  map[string]*peerClock
	warned  map[string]time.Duration // when this node last warned of another node's clock, or its own
}

// peerClock is what this node knows of another node's clock.
type peerClock struct {
	asking    bool // an RPC has no answer yet
	roundTrip time.Duration
	samples   samples
}

const (
	unknown = math.MinInt64

	Interval     = bus.RoundTripInterval // between two RPCs to a node
	warnInterval = time.Minute           // between two warnings of the same clock

)

func newClocks(own func() int64, maxSkew, maxRoundTrip time.Duration) *clocks {
	c := &clocks{
		own: own, maxSkew: maxSkew.Milliseconds(), maxRoundTrip: maxRoundTrip, start: time.Now(),
		others: map[string]*peerClock{}, warned: map[string]time.Duration{},
	}
	c.medianAt.Store(unknown)
	return c
}

// elapsed is the monotonic time since the start.
func (c *clocks) elapsed() time.Duration { return time.Since(c.start) }

// ownClock returns this node's own clock. now is what elapsed returns.
func (c *clocks) ownClock(now time.Duration) clock {
	at := c.own() - now.Milliseconds()
	return clock{at, at, at}
}

// Known reports whether now returns the time. Before that, no log entry may get a timestamp.
func (c *clocks) Known() bool { return c.medianAt.Load() != unknown }

// Now returns the cluster's time: this node's own clock, limited by the voters' clocks. It is 0
// before these are known.
//
// The machine uses its own clock where that is later. Taking the later one here would let a node that has not applied a
// correction of that clock undo it.
func (c *clocks) Now() fsm.Millis {
	median := c.medianAt.Load()
	if median == unknown {
		return 0
	}
	median += c.elapsed().Milliseconds()
	return fsm.Millis(min(max(c.own(), median-c.maxSkew/2), median+c.maxSkew/2))
}

// ask records that an RPC to a node begins. It returns false if an earlier one has no answer
// yet.
func (c *clocks) ask(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.others[id]
	if p == nil {
		p = &peerClock{}
		c.others[id] = p
	}
	if p.asking {
		return false
	}
	p.asking = true
	return true
}

// answer records the answer to an RPC. If it took longer than an election timeout, it was
// delayed on its way and says nothing about the clock: in a network that is always so slow, no node
// could stay leader.
func (c *clocks) answer(id string, asked time.Duration, reading int64, err error) {
	answered := c.elapsed()
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.others[id]
	if p == nil {
		return // the node is no longer a member
	}
	p.asking = false
	if err != nil {
		return
	}
	p.roundTrip = answered - asked
	if p.roundTrip <= c.maxRoundTrip {
		p.samples = p.samples.add(newSample(asked, answered, reading))
	}
}

// RoundTrip is how long the last RPC to a node and its answer took.
func (c *clocks) RoundTrip(id string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.others[id]; p != nil {
		return p.roundTrip
	}
	return 0
}

// compare computes the median of the voters' clocks, and reports whether it is the first one.
func (c *clocks) compare(self string, servers []raft.Server, latest fsm.Millis) (first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.elapsed()
	c.latest = max(c.latest, int64(latest)-now.Milliseconds())
	members, voters := map[string]bool{}, 0
	var known []clock
	for _, server := range servers {
		id := string(server.ID)
		members[id] = true
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if at, ok := c.clockOf(id, self, now); ok {
			known = append(known, at)
		}
	}
	for id := range c.others {
		if !members[id] {
			delete(c.others, id)
			delete(c.warned, id)
		}
	}
	c.current = voters > 0 && len(known) > voters/2
	if !c.current {
		return false
	}
	first = !c.Known()
	c.median = median(known, c.latest, c.maxSkew)
	c.medianAt.Store(c.median.at)
	return first
}

// corrected forgets the timestamps from before a correction of the log's clock. setBack is the sum of all corrections.
func (c *clocks) corrected(setBack fsm.Millis) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if setBack != c.setBack {
		c.setBack, c.latest = setBack, 0
	}
}

// LogAhead returns how far the log's clock is ahead of the voters' median. It returns 0 unless that is certainly more
// than maxSkew.
func (c *clocks) LogAhead(log fsm.Millis) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if by := int64(log) - c.elapsed().Milliseconds() - c.median.high; c.current && by > c.maxSkew {
		return time.Duration(by) * time.Millisecond
	}
	return 0
}

// clockOf returns a node's clock, false if it is not known. It is called with mu held.
func (c *clocks) clockOf(id, self string, now time.Duration) (clock, bool) {
	if id == self {
		return c.ownClock(now), true
	}
	if p := c.others[id]; p != nil {
		best, ok := p.samples.best(now)
		return best.clock(), ok
	}
	return clock{}, false
}

// skew returns how far a node's clock is from the median. off reports whether that is certainly
// more than half of maxSkew. ok is false if the clock or the median is not known.
func (c *clocks) skew(id, self string) (by time.Duration, off, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, ok := c.clockOf(id, self, c.elapsed())
	if !ok || !c.Known() {
		return 0, false, false
	}
	certain := at.ahead(c.median)
	return time.Duration(at.at-c.median.at) * time.Millisecond, max(certain, -certain) > c.maxSkew/2, true
}

// shouldLog reports whether to log that a clock is off, or that it is right again.
func (c *clocks) shouldLog(id string, off bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, warned := c.warned[id]
	now := c.elapsed()
	switch {
	case !off:
		delete(c.warned, id)
		return warned
	case warned && now-last < warnInterval:
		return false
	}
	c.warned[id] = now
	return true
}
