package bus

import (
	"slices"
	"sync/atomic"
	"time"
)

// distance is the round trip of a link: the shortest of the last half minute, so that a busy node does not seem far away.
type distance struct {
	shortest atomic.Int64 // a time.Duration; 0 until there are enough samples
	noted    atomic.Int64 // the age of the link at the last sample

	// Only the goroutine that reads the link uses these.
	samples [30 * time.Second / RoundTripInterval]time.Duration
	count   int
}

// fewestSamples keeps the slow answers of a node that has just started from counting alone.
const fewestSamples = 3

func (d *distance) add(roundTrip time.Duration) {
	d.samples[d.count%len(d.samples)] = roundTrip
	d.count++
	if d.count >= fewestSamples {
		d.shortest.Store(int64(slices.Min(d.samples[:min(d.count, len(d.samples))])))
	}
}

// RoundTripInterval is how often a link expects NoteRoundTrip.
const RoundTripInterval = 500 * time.Millisecond

// NoteRoundTrip records how long an RPC has taken. Only the function that receives its answer may call it.
func (l *Link) NoteRoundTrip(took time.Duration) {
	l.distance.add(took)
	l.distance.noted.Store(int64(time.Since(l.Opened)))
}

// Remeasure repeats an RPC without a payload a few times in a row, if the link has few samples yet. Those may all have met a busy
// node, since periodic work falls due together. Only a function that receives an answer may call it.
func (l *Link) Remeasure(kind byte, times int) {
	if times == 0 || l.distance.count >= len(l.distance.samples) {
		return
	}
	sent := time.Now()
	l.Send(kind, nil, func(_ []byte, err error) {
		if err == nil {
			l.distance.add(time.Since(sent))
			l.Remeasure(kind, times-1)
		}
	})
}

// IsLate reports whether the next NoteRoundTrip is overdue by some time.
func (l *Link) IsLate(by time.Duration) bool {
	return time.Since(l.Opened)-time.Duration(l.distance.noted.Load()) > RoundTripInterval+by
}

// ShortestRoundTrip returns that of the last half minute, or 0 while it is not known.
func (l *Link) ShortestRoundTrip() time.Duration { return time.Duration(l.distance.shortest.Load()) }
