package status

import (
	"sync/atomic"
	"time"

	"holdfast/internal/routes"
)

var bounds = [...]time.Duration{
	25 * time.Microsecond, 50 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond,
	50 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond, time.Second,
}

// Bounds returns the inclusive upper bound of each bucket of a Histogram but the last, which has none.
func Bounds() [len(bounds)]time.Duration { return bounds }

// Bucket returns the index of the bucket in Histogram.Counts that counts the duration d.
func Bucket(d time.Duration) (i int) {
	for i < len(bounds) && d > bounds[i] {
		i++
	}
	return i
}

// Histogram is a distribution of durations.
type Histogram struct {
	Counts [len(bounds) + 1]int64 // number of durations in each bucket, indexed by Bucket; not cumulative
	Sum    time.Duration
}

// Count returns the number of durations.
func (h Histogram) Count() (n int64) {
	for _, count := range h.Counts {
		n += count
	}
	return n
}

// Plus returns a histogram that holds the durations of both h and other.
func (h Histogram) Plus(other Histogram) Histogram {
	for i, count := range other.Counts {
		h.Counts[i] += count
	}
	h.Sum += other.Sum
	return h
}

// Since returns what was added after an earlier reading, or all of h if the counts were reset in between.
func (h Histogram) Since(earlier Histogram) Histogram {
	added := Histogram{Sum: h.Sum - earlier.Sum}
	for i, count := range earlier.Counts {
		added.Counts[i] = h.Counts[i] - count
		if added.Counts[i] < 0 {
			return h
		}
	}
	return added
}

// Quantile estimates a quantile, 0 < q <= 1, by linear interpolation within its bucket, as Prometheus does. It returns
// the highest of Bounds for a quantile in the last, unbounded bucket, and 0 for an empty histogram.
func (h Histogram) Quantile(q float64) time.Duration {
	rank, lower := q*float64(h.Count()), time.Duration(0)
	if rank <= 0 {
		return 0
	}
	for i, upper := range bounds {
		count := float64(h.Counts[i])
		if rank <= count {
			return lower + time.Duration(float64(upper-lower)*rank/count)
		}
		rank, lower = rank-count, upper
	}
	return lower
}

// Recorder builds a Histogram without a lock or an allocation. It is safe for concurrent use.
type Recorder struct {
	counts [len(bounds) + 1]atomic.Int64
	sum    atomic.Int64
}

// Add records a duration.
func (r *Recorder) Add(d time.Duration) {
	r.counts[Bucket(d)].Add(1)
	r.sum.Add(int64(d))
}

// Histogram returns the distribution of the durations recorded so far.
func (r *Recorder) Histogram() (h Histogram) {
	for i := range r.counts {
		h.Counts[i] = r.counts[i].Load()
	}
	h.Sum = time.Duration(r.sum.Load())
	return h
}

// Measures holds what a node has measured about itself since it started, for monitoring.
type Measures struct {
	Commit             Histogram        // time from proposing an entry until it is applied, while this node leads
	Fsync              Histogram        // duration of the writes to the log, including their fsync
	Elections          map[string]int64 // number of elections that this node has won, for each of Causes
	Routes             routes.Totals
	DiskFree, DiskSize uint64 // free and total bytes of the data directory's file system; 0 if unknown
}
