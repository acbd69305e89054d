package slowness

import (
	"slices"
	"time"
)

// The limits from which a sample is slow. Each is far above what a healthy node measures under load.
const (
	slowWrite  = 50 * time.Millisecond // a write to the log; a hard disk needs about 10 ms
	slowWakeup = 20 * time.Millisecond // the delay with which the watcher gets a processor
	slowWork   = 50 * time.Millisecond // a command's wait for the keyspace's work on other commands
	slowExtra  = 20 * time.Millisecond // what a round trip takes beyond the usual, unless the usual is longer
)

const (
	// heavyWork is the part of a processor that the entries must take before a long wait of writes is put down to them.
	heavyWork = 0.15
	// byteTime is about what receiving, encrypting and copying a byte of an entry takes, outside the keyspace.
	byteTime = 10 * time.Nanosecond
)

// measurements are what a node has observed during one round. A duration is 0 if there was nothing to observe.
type measurements struct {
	length time.Duration // of the round
	late   time.Duration // how long after its timer the round's end was noticed
	noise  time.Duration // how much the recent waits for a processor may have added to any other time

	write    time.Duration // mean time of the writes to the log
	commit   time.Duration // at the leader, mean time from proposing an entry until it was applied
	pending  time.Duration // for how long the oldest unanswered write of this node's clients has waited
	applying time.Duration // for how long the entry in progress has been applied
	work     work

	// trips has the latest round trip to each other voter that is connected, and usualTrips the shortest ones. need is the
	// number of other voters in a majority.
	trips, usualTrips []time.Duration
	need              int
	electionTimeout   time.Duration
}

// work sums up the applied entries, and the times that they have taken.
type work struct {
	bytes   int
	total   time.Duration
	squares float64 // sum of the squares of the times, in square nanoseconds
}

func (w *work) add(took time.Duration, bytes int) {
	w.bytes += bytes
	w.total += took
	w.squares += float64(took) * float64(took)
}

func (m *measurements) disk() sample {
	return sample{took: m.write, slow: m.write-m.noise >= slowWrite}
}

// network compares the round trip to the nearest majority with its usual value, because the nodes may be far apart by
// design. Half the election timeout is too long in any design.
func (m *measurements) network() sample {
	if m.need == 0 || len(m.trips) < m.need {
		return sample{}
	}
	trip, usual := nthShortest(m.trips, m.need), nthShortest(m.usualTrips, m.need)
	limit := min(usual+max(usual, slowExtra), m.electionTimeout/2)
	return sample{took: trip, usual: usual, slow: trip-m.noise >= limit}
}

// processor judges two waits: that of the process for a processor, and that of commands for the keyspace, which applies
// all entries on one.
func (m *measurements) processor() sample {
	// At a random moment an entry is being applied with a probability that is proportional to its time.
	queued := max(m.applying, time.Duration(m.work.squares/float64(max(m.length, m.work.total))))
	if effort := m.work.total + time.Duration(m.work.bytes)*byteTime; float64(effort) >= heavyWork*float64(m.length) {
		queued = max(queued, m.waitUnderLoad())
	}
	return sample{took: max(m.late, queued, time.Nanosecond), slow: m.late >= slowWakeup || queued >= slowWork}
}

// waitUnderLoad returns how much of a write's time to put down to a heavy load: what neither the disk nor the network
// explains, or all of it if they explain less than half. Otherwise a load that slows everything a little would reach no
// limit.
func (m *measurements) waitUnderLoad() time.Duration {
	total, explained := max(m.commit, m.pending), m.write+m.network().took
	if explained < total/2 {
		return total
	}
	return total - explained
}

func nthShortest(times []time.Duration, n int) time.Duration {
	return slices.Sorted(slices.Values(times))[n-1]
}
