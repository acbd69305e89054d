package clock

import (
	"time"

	"holdfast/fsm"
)

// correctionDelay is how long the voters' clocks must stay behind the log's clock before the leader sets the log's
// clock back.
const correctionDelay = 2 * Interval

// clockCorrector sets the log's clock back after the voters' clocks were ahead and have been corrected. Without that,
// the log's clock would stand still until real time caught up, and nothing would expire. See
// docs/internals/keyspace.md#time-and-clocks.
type clockCorrector struct {
	propose func(encode func(at fsm.Millis) []byte) error // commits an entry, and returns once it is applied
	// since is when the voters' clocks were first found behind the log's clock; zero while they are not.
	since time.Time
}

// CorrectLogWith enables corrections of the log's clock: when this node leads and that clock is too far ahead, it
// commits correction entries through propose. It must be called before Start.
func (c *Clock) CorrectLogWith(propose func(encode func(at fsm.Millis) []byte) error) {
	corrector := &clockCorrector{propose: propose}
	c.AfterRound(func() { c.correctClock(corrector) })
}

func (c *Clock) correctClock(corrector *clockCorrector) {
	ahead := c.LogAhead(c.Machine.Clock())
	if ahead == 0 || !c.Leader.IsSelf() {
		corrector.since = time.Time{}
		return
	}
	if corrector.since.IsZero() {
		corrector.since = time.Now()
	}
	if time.Since(corrector.since) < correctionDelay {
		return
	}
	if c.Machine.Version() < fsm.VersionClockCorrections {
		if c.shouldLog("", true) {
			c.Log.Error("the log's clock is ahead of the voters' clocks: nothing expires until they catch up, or the cluster version rises to 3", "by", ahead)
		}
		return
	}
	// Each correction entry deletes a limited number of expired keys, and only the one that leaves none sets the clock
	// back.
	for end := time.Now().Add(Interval); time.Now().Before(end) && c.LogAhead(c.Machine.Clock()) > 0; {
		err := corrector.propose(func(at fsm.Millis) []byte { return fsm.AppendClockCorrection(nil, at) })
		if err != nil {
			return
		}
	}
}
