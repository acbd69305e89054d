package clock

import (
	"cmp"
	"slices"
	"time"
)

// clock is an estimate of what a node's clock shows, in milliseconds since 1970: most likely at,
// and certainly between low and high. All three are converted to the moment when this process
// started, by its monotonic time. So clocks that were read at different times can be compared.
type clock struct{ low, at, high int64 }

// ahead returns by how much a clock is certainly ahead of another one. The result is negative if it
// is behind, and 0 if the estimates overlap.
func (c clock) ahead(of clock) int64 { return max(c.low-of.high, 0) + min(c.high-of.low, 0) }

// sample is one reading of another node's clock.
type sample struct {
	asked     time.Duration // when the RPC was sent: monotonic time since the start
	roundTrip time.Duration
	at        int64 // see clock
}

// newSample assumes that the other clock was read halfway through the round trip.
func newSample(asked, answered time.Duration, reading int64) sample {
	return sample{asked, answered - asked, reading - (asked + (answered-asked)/2).Milliseconds()}
}

// clock returns the estimate. Its error is at most half of the round trip, and a millisecond by
// rounding.
func (s sample) clock() clock {
	within := (s.roundTrip / 2).Milliseconds() + 1
	return clock{s.at - within, s.at, s.at + within}
}

// sampleLife is how long a sample is used. If a clock is moved before that, the next sample shows
// it.
const sampleLife = 5 * time.Second

// samples are those of one node, from old to new.
type samples []sample

// add adds a sample. It removes old ones, and all from before the clock was moved.
func (s samples) add(latest sample) samples {
	if best, ok := s.best(latest.asked); ok && latest.clock().ahead(best.clock()) != 0 {
		s = nil
	}
	s = slices.DeleteFunc(s, func(old sample) bool { return latest.asked-old.asked > sampleLife })
	return append(s, latest)
}

// best returns the sample with the shortest round trip, false if there is no recent one.
func (s samples) best(now time.Duration) (best sample, ok bool) {
	for _, one := range s {
		recent := now-one.asked <= sampleLife
		shortest := !ok || one.roundTrip <= best.roundTrip
		if recent && shortest {
			best, ok = one, true
		}
	}
	return best, ok
}

// median returns the clock in the middle, which is right if most clocks are. For an even number of
// clocks it returns the earlier of the two in the middle: a key should rather expire late than
// early. But a clock that is behind latest, the last timestamp in the log, by more than maxSkew
// must be wrong. So for an even number, the slowest clock is left out in that case.
func median(clocks []clock, latest, maxSkew int64) clock {
	middle := func(of func(clock) int64) int64 {
		slices.SortFunc(clocks, func(a, b clock) int { return cmp.Compare(of(a), of(b)) })
		return of(clocks[(len(clocks)-1)/2])
	}
	clocks = slices.Clone(clocks)
	if len(clocks)%2 == 0 {
		slowest := slices.MinFunc(clocks, func(a, b clock) int { return cmp.Compare(a.high, b.high) })
		if slowest.high < latest-maxSkew {
			i := slices.Index(clocks, slowest)
			clocks = slices.Delete(clocks, i, i+1)
		}
	}
	return clock{
		middle(func(c clock) int64 { return c.low }),
		middle(func(c clock) int64 { return c.at }),
		middle(func(c clock) int64 { return c.high }),
	}
}
