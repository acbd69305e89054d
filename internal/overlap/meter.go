package overlap

import "time"

// Wakeup is the average cost of waking one of a node's threads. It is the unit in which the overlap rule measures
// processor time.
type Wakeup struct {
	Run  time.Duration // time that the thread runs before it sleeps again; reflects processor speed
	Wait time.Duration // time until the thread gets a processor; reflects contention for processors
}

// UsualWakeup returns the cost of a wakeup that is assumed where it cannot be measured.
func UsualWakeup() Wakeup { return Wakeup{Run: 40 * time.Microsecond, Wait: 40 * time.Microsecond} }

// These constants cap the measured run and wait times of a thread wakeup. Longer times come from work such as a
// snapshot or a script, which sending fewer messages would not shorten.
const (
	maxWakeupRun  = 50 * time.Microsecond
	maxWakeupWait = 200 * time.Microsecond
)

// Meter keeps moving averages of a node's wakeup cost and request rate. It is not safe for concurrent use.
type Meter struct {
	// wakeups is the number of thread wakeups whose times are in Meter.sum. It is a Duration so that it can divide
	// those times. Each new sample first halves wakeups and sum.
	wakeups time.Duration
	sum     Wakeup

	requests int // requests counted since the last sample of the rate
	sampled  time.Time
	rate     float64
}

// Wakeup adds a sample of count wakeups, with their total run and wait times, and returns the moving average per
// wakeup. Samples are weighted by count, so a new load shows at once, and a pause in the load changes little.
func (m *Meter) Wakeup(count int, run, wait time.Duration) Wakeup {
	if n := time.Duration(count); n > 0 {
		m.wakeups = m.wakeups/2 + n
		m.sum.Run = m.sum.Run/2 + min(run, n*maxWakeupRun)
		m.sum.Wait = m.sum.Wait/2 + min(wait, n*maxWakeupWait)
	}
	if m.wakeups == 0 {
		return UsualWakeup()
	}
	return Wakeup{Run: m.sum.Run / m.wakeups, Wait: m.sum.Wait / m.wakeups}
}

// Rate counts the given number of requests, and returns the moving average in requests per second. The average reacts
// fast enough to follow a burst of load before long queues have formed.
func (m *Meter) Rate(requests int, now time.Time) float64 {
	const interval, memory = 50 * time.Millisecond, 200 * time.Millisecond
	m.requests += requests
	elapsed := now.Sub(m.sampled)
	if elapsed < interval {
		return m.rate
	}
	m.rate = (m.rate*memory.Seconds() + float64(m.requests)) / (memory.Seconds() + elapsed.Seconds())
	m.requests, m.sampled = 0, now
	return m.rate
}
