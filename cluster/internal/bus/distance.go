package bus

import (
	"slices"
	"sync/atomic"
	"time"
)

// distance estimates the round-trip time of a link. It uses the shortest sample of the last half minute, so that a busy
// node does not seem far away.
type distance struct {
	shortest atomic.Int64 // the estimate, as a time.Duration; 0 until there are fewestSamples samples
	noted    atomic.Int64 // age of the link, as a time.Duration, at the last NoteRoundTrip

	// Only the goroutine that reads the link uses the fields below.
	samples [30 * time.Second / RoundTripInterval]time.Duration
	count   int
}

// fewestSamples is how many round trips an estimate needs, so that the first slow responses of a node that has just
// started do not decide it alone.
const fewestSamples = 3

func (d *distance) add(roundTrip time.Duration) {
	d.samples[d.count%len(d.samples)] = roundTrip
	d.count++
	if d.count >= fewestSamples {
		d.shortest.Store(int64(slices.Min(d.samples[:min(d.count, len(d.samples))])))
	}
}

// RoundTripInterval is how often Link.NoteRoundTrip is expected to be called for each link.
const RoundTripInterval = 500 * time.Millisecond

// NoteRoundTrip records how long a periodic RPC on the link has taken. Only that RPC's response callback may call it.
func (l *Link) NoteRoundTrip(took time.Duration) {
	l.distance.add(took)
	l.distance.noted.Store(int64(time.Since(l.Opened)))
}

// Remeasure takes extra round-trip samples in a row, until it has taken the given number or the link's window of
// samples is full. kind must be an RPC that needs no payload. The extra samples are needed because the periodic ones
// may all have found the other node busy: its periodic work falls due at the same moments. Only a response callback may
// call Remeasure.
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

// IsLate reports whether the response to the link's periodic RPC (see NoteRoundTrip) is overdue by more than the given
// duration.
func (l *Link) IsLate(by time.Duration) bool {
	return time.Since(l.Opened)-time.Duration(l.distance.noted.Load()) > RoundTripInterval+by
}

// ShortestRoundTrip returns the link's shortest round-trip time of the last half minute, or 0 while it is unknown.
func (l *Link) ShortestRoundTrip() time.Duration { return time.Duration(l.distance.shortest.Load()) }
