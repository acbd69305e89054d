package clock

import (
	"time"

	"holdfast/fsm"
)

// correctionDelay is how long the voters' clocks must stay behind the log's before the leader sets that back.
const correctionDelay = 2 * Interval

// clockCorrector sets the clock of the log back after the voters' clocks were ahead and have been corrected. Until
// then that clock stands still, and nothing expires. See docs/internals/keyspace.md#time-and-clocks.
type clockCorrector struct {
	propose func(encode func(at fsm.Millis) []byte) error // returns when the entry is applied
	since   time.Time                                     // when the clocks were first found behind the log; zero while they are not
}

// CorrectLogWith lets a leader set the clock of the log back, with entries that propose commits. It must precede Start.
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
	// Each attempt reaps a batch of expired keys, and the last one moves the clock.
	for end := time.Now().Add(Interval); time.Now().Before(end) && c.LogAhead(c.Machine.Clock()) > 0; {
		err := corrector.propose(func(at fsm.Millis) []byte { return fsm.AppendClockCorrection(nil, at) })
		if err != nil {
			return
		}
	}
}
