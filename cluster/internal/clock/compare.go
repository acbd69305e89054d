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

// comparer keeps the samples of the other nodes' clocks, and the median of the voters' clocks. It stores all readings
// relative to this process's monotonic time, which nobody can set, so it notices at once when a wall clock is stepped,
// even its own.
//
// A leader uses its own clock as the cluster's time, but clamps it to the median plus or minus half of
// Config.MaxClockSkew. No deadline is therefore early by more than MaxClockSkew plus the measurement error, even if the
// leader changes: one leader's time may have been half of that behind, and the next one's half of it ahead.
type comparer struct {
	own          func() int64
	maxSkew      int64         // Config.MaxClockSkew, in milliseconds
	maxRoundTrip time.Duration // an answer with a longer round trip is discarded: see answer
	start        time.Time

	// medianAt is a copy of median.at that can be read without mu. It equals the constant unknown until the clocks of a
	// majority of the voters have been known at the same time. If fewer are known later, it keeps its value.
	medianAt atomic.Int64

	// comparing serialises comparisons. Otherwise one of them could store a log timestamp from before a correction of
	// the log's clock, after another has already seen that correction.
	comparing sync.Mutex

	mu      sync.Mutex
	latest  int64      // the log's latest timestamp in Unix ms, minus the time since this process started: see estimate
	setBack fsm.Millis // total by which the log's clock had been set back when the field latest was last reset
	current bool       // the last comparison knew the clocks of a majority of the voters
	median  estimate
	others  map[string]*peerClock
	warned  map[string]time.Duration // monotonic time of the last warning about each node's clock, by node id
}

// peerClock is what this node knows of another node's clock.
type peerClock struct {
	asking    bool // a request for the node's clock is in flight
	roundTrip time.Duration
	samples   samples
}

const (
	unknown = math.MinInt64

	Interval     = bus.RoundTripInterval // time between two requests for a node's clock
	warnInterval = time.Minute           // minimum time between two warnings about the same node's clock

)

func newComparer(own func() int64, maxSkew, maxRoundTrip time.Duration) *comparer {
	c := &comparer{
		own: own, maxSkew: maxSkew.Milliseconds(), maxRoundTrip: maxRoundTrip, start: time.Now(),
		others: map[string]*peerClock{}, warned: map[string]time.Duration{},
	}
	c.medianAt.Store(unknown)
	return c
}

// elapsed returns the monotonic time since the comparer was created.
func (c *comparer) elapsed() time.Duration { return time.Since(c.start) }

// ownClock returns the estimate of this node's own clock, which has no uncertainty. now is the current result of
// elapsed.
func (c *comparer) ownClock(now time.Duration) estimate {
	at := c.own() - now.Milliseconds()
	return estimate{at, at, at}
}

// Known reports whether Now returns the cluster's time. Until then, no log entry may be stamped.
func (c *comparer) Known() bool { return c.medianAt.Load() != unknown }

// Now returns the cluster's time: this node's own clock, clamped to half of MaxClockSkew around the voters' median. It
// returns 0 until that median is known.
//
// The result may be behind the log's clock, in which case the state machine keeps using the log's. Returning the later
// of the two would let a node that has not yet applied a correction of the log's clock undo it.
func (c *comparer) Now() fsm.Millis {
	median := c.medianAt.Load()
	if median == unknown {
		return 0
	}
	median += c.elapsed().Milliseconds()
	return fsm.Millis(min(max(c.own(), median-c.maxSkew/2), median+c.maxSkew/2))
}

// ask records that a request for a node's clock is about to be sent. It returns false if an earlier request is still in
// flight, and no other should be sent.
func (c *comparer) ask(id string) bool {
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

// answer records the outcome of a request for a node's clock. asked is the monotonic time of the request, and reading
// the node's clock in Unix milliseconds. An answer that took longer than an election timeout was delayed in transit,
// and is not used as a sample: in a network that is always so slow, no node could stay leader.
func (c *comparer) answer(id string, asked time.Duration, reading int64, err error) {
	answered := c.elapsed()
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.others[id]
	if p == nil {
		return // the node has left the cluster since the request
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

// RoundTrip returns the round-trip time of the last answered request for a node's clock, or 0 if there was none.
func (c *comparer) RoundTrip(id string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.others[id]; p != nil {
		return p.roundTrip
	}
	return 0
}

// compare recomputes the median of the voters' clocks if those of a majority are known, and forgets nodes that are not
// in servers. latest is the log's clock. first reports whether the median has just become known for the first time.
func (c *comparer) compare(self string, servers []raft.Server, latest fsm.Millis) (first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.elapsed()
	c.latest = max(c.latest, int64(latest)-now.Milliseconds())
	members, voters := map[string]bool{}, 0
	var known []estimate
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

// corrected forgets the log's latest timestamp if the log's clock has been set back since the last call. setBack is the
// sum of all such corrections.
func (c *comparer) corrected(setBack fsm.Millis) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if setBack != c.setBack {
		c.setBack, c.latest = setBack, 0
	}
}

// LogAhead returns how far log, the log's clock, is ahead of the voters' median. It returns 0 unless that is certainly
// more than MaxClockSkew, and the clocks of a majority are currently known.
func (c *comparer) LogAhead(log fsm.Millis) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if by := int64(log) - c.elapsed().Milliseconds() - c.median.high; c.current && by > c.maxSkew {
		return time.Duration(by) * time.Millisecond
	}
	return 0
}

// clockOf returns the estimate of a node's clock, or false if there is no recent sample. self is this node's id. The
// caller holds mu.
func (c *comparer) clockOf(id, self string, now time.Duration) (estimate, bool) {
	if id == self {
		return c.ownClock(now), true
	}
	if p := c.others[id]; p != nil {
		best, ok := p.samples.best(now)
		return best.estimate(), ok
	}
	return estimate{}, false
}

// skew returns how far a node's clock is ahead of the median (negative if behind). off reports whether the difference
// certainly exceeds half of maxSkew. ok is false if the clock or the median is not known.
func (c *comparer) skew(id, self string) (by time.Duration, off, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, ok := c.clockOf(id, self, c.elapsed())
	if !ok || !c.Known() {
		return 0, false, false
	}
	certain := at.ahead(c.median)
	return time.Duration(at.at-c.median.at) * time.Millisecond, max(certain, -certain) > c.maxSkew/2, true
}

// shouldLog reports whether to log the state of a node's clock: a skewed clock (off) at most once per warnInterval, and
// a correct clock once after a warning.
func (c *comparer) shouldLog(id string, off bool) bool {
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
