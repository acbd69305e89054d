package drill

import (
	"math/bits"
	"slices"
	"sync"
	"time"
)

// Tick is the duration of one Moment.
const Tick = 100 * time.Millisecond

// Timeline records the clients' replies, errors and latencies over time. Its methods are safe for concurrent use. A nil
// Timeline records nothing.
type Timeline struct {
	Began time.Time

	mu      sync.Mutex
	past    []Moment
	moments []*moment // the most recent moments, which come after Timeline.past and can still be updated
}

// openMoments limits how many recent moments keep their full latency histogram, because keeping all histograms would
// take 30 MB per hour.
const openMoments = 100

type moment struct {
	replies, errors int
	waits           waits
}

// NewTimeline returns a Timeline that begins now.
func NewTimeline() *Timeline { return &Timeline{Began: time.Now()} }

// Moment summarizes the replies and errors during one Tick, a tenth of a second.
type Moment struct {
	Replies  int           // number of successful replies, from all nodes
	Errors   int           // number of errors from nodes that were not down
	P50, P99 time.Duration // latency percentiles at nodes that were not down; 0 if there were no such replies
}

// Moments returns all moments so far, up to the last one in which something happened.
func (t *Timeline) Moments() []Moment {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := slices.Clone(t.past)
	for _, m := range t.moments {
		list = append(list, m.summary())
	}
	return list
}

func (m *moment) summary() Moment {
	return Moment{m.replies, m.errors, m.waits.percentile(50), m.waits.percentile(99)}
}

// reply records a successful reply. wait is the reply's latency, which is recorded only if the boolean argument is
// true; it is false for a node that was down.
func (t *Timeline) reply(at time.Time, wait time.Duration, counts bool) {
	t.at(at, func(m *moment) {
		m.replies++
		if counts {
			m.waits.add(wait)
		}
	})
}

func (t *Timeline) failure(at time.Time) {
	t.at(at, func(m *moment) { m.errors++ })
}

func (t *Timeline) at(at time.Time, change func(*moment)) {
	if t == nil || at.Before(t.Began) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	i := max(0, int(at.Sub(t.Began)/Tick)-len(t.past))
	for len(t.moments) <= i {
		t.moments = append(t.moments, &moment{})
	}
	change(t.moments[i])
	for len(t.moments) > openMoments {
		t.past = append(t.past, t.moments[0].summary())
		t.moments = t.moments[1:]
	}
}

// waits is a histogram of latencies in µs. Each power of two is split into eight buckets, so a percentile is
// overestimated by at most an eighth.
type waits struct {
	total   int
	buckets [200]uint32
}

func (w *waits) add(wait time.Duration) {
	w.total++
	w.buckets[min(bucketOf(uint64(wait.Microseconds())), len(w.buckets)-1)]++
}

func (w *waits) percentile(percent int) time.Duration {
	if w.total == 0 {
		return 0
	}
	left := (w.total*percent + 99) / 100
	for i, n := range w.buckets {
		left -= int(n)
		if left <= 0 {
			return time.Duration(bucketEnd(i)) * time.Microsecond
		}
	}
	panic("drill: waits are not in their buckets")
}

// bucketOf returns the index of the histogram bucket for a latency in µs. Each value below 16 has its own bucket.
func bucketOf(length uint64) int {
	if length < 16 {
		return int(length)
	}
	power := bits.Len64(length) - 1
	return (power-3)*8 + int(length>>(power-3))
}

// bucketEnd returns the largest latency, in µs, that falls into a histogram bucket.
func bucketEnd(bucket int) uint64 {
	if bucket < 16 {
		return uint64(bucket)
	}
	eighth, shift := uint64(bucket%8)+8, bucket/8-1
	return (eighth+1)<<shift - 1
}
