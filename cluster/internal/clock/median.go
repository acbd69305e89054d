package clock

import (
	"cmp"
	"slices"
	"time"
)

// estimate is a reading of a node's clock in Unix milliseconds: at is the most likely value, and low and high are
// certain bounds. The monotonic time since this process started is subtracted from all three, so that clocks which were
// read at different moments can be compared.
type estimate struct{ low, at, high int64 }

// ahead returns by how many milliseconds c is certainly ahead of another clock. The result is negative if c is
// certainly behind, and 0 if the two ranges overlap.
func (c estimate) ahead(of estimate) int64 { return max(c.low-of.high, 0) + min(c.high-of.low, 0) }

// sample is one reading of another node's clock.
type sample struct {
	asked     time.Duration // when the request was sent, as monotonic time since this process started
	roundTrip time.Duration
	at        int64 // the reading in Unix milliseconds, minus the monotonic time since this process started
}

// newSample returns the sample for a clock reading, in Unix milliseconds, that was requested and received at the given
// monotonic times. It assumes that the clock was read halfway through the round trip.
func newSample(asked, answered time.Duration, reading int64) sample {
	return sample{asked, answered - asked, reading - (asked + (answered-asked)/2).Milliseconds()}
}

// estimate returns the range in which the sampled clock lies. Its error is at most half of the round trip, plus a
// millisecond of rounding.
func (s sample) estimate() estimate {
	within := (s.roundTrip / 2).Milliseconds() + 1
	return estimate{s.at - within, s.at, s.at + within}
}

// sampleTTL is how long a sample of a node's clock is used. If the clock is stepped sooner, the next sample reveals
// that and replaces the older ones.
const sampleTTL = 5 * time.Second

// samples are the recent readings of one node's clock, oldest first.
type samples []sample

// add appends a sample and drops the expired ones. If the new sample contradicts the best earlier one, the clock was
// stepped, and all earlier samples are dropped.
func (s samples) add(latest sample) samples {
	if best, ok := s.best(latest.asked); ok && latest.estimate().ahead(best.estimate()) != 0 {
		s = nil
	}
	s = slices.DeleteFunc(s, func(old sample) bool { return latest.asked-old.asked > sampleTTL })
	return append(s, latest)
}

// best returns the unexpired sample with the shortest round trip, which is the most precise, or false if there is none.
func (s samples) best(now time.Duration) (best sample, ok bool) {
	for _, one := range s {
		recent := now-one.asked <= sampleTTL
		shortest := !ok || one.roundTrip <= best.roundTrip
		if recent && shortest {
			best, ok = one, true
		}
	}
	return best, ok
}

// median returns the median of the clocks, which is right if most clocks are. For an even number of clocks it returns
// the earlier of the two in the middle, because a key should rather expire late than early. But a clock that is more
// than maxSkew behind latest, the log's last timestamp, must be wrong; if the slowest of an even number is that far
// behind, it is left out.
func median(clocks []estimate, latest, maxSkew int64) estimate {
	middle := func(of func(estimate) int64) int64 {
		slices.SortFunc(clocks, func(a, b estimate) int { return cmp.Compare(of(a), of(b)) })
		return of(clocks[(len(clocks)-1)/2])
	}
	clocks = slices.Clone(clocks)
	if len(clocks)%2 == 0 {
		slowest := slices.MinFunc(clocks, func(a, b estimate) int { return cmp.Compare(a.high, b.high) })
		if slowest.high < latest-maxSkew {
			i := slices.Index(clocks, slowest)
			clocks = slices.Delete(clocks, i, i+1)
		}
	}
	return estimate{
		middle(func(c estimate) int64 { return c.low }),
		middle(func(c estimate) int64 { return c.at }),
		middle(func(c estimate) int64 { return c.high }),
	}
}
