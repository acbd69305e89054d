package overlap

import "time"

// Wakeup is what it costs a node to wake one of its threads. It is the rule's unit of processor time.
type Wakeup struct {
	Run  time.Duration // until the thread sleeps again, which tells how fast the processors are
	Wait time.Duration // until it gets a processor, which tells how scarce they are
}

// UsualWakeup is assumed where it cannot be measured.
func UsualWakeup() Wakeup { return Wakeup{Run: 40 * time.Microsecond, Wait: 40 * time.Microsecond} }

// Longer wakeups come from work such as a snapshot or a script, which fewer messages would not shorten.
const (
	longestRun  = 50 * time.Microsecond
	longestWait = 200 * time.Microsecond
)

// Meter smooths what a node measures of its processors and its load.
type Meter struct {
	wakeups time.Duration // their number; it and sum are halved with each sample
	sum     Wakeup

	requests int // since the last sample of the rate
	sampled  time.Time
	rate     float64
}

// Wakeup takes the times of some wakeups together, and returns the moving average. A sample counts with its number of them, so a
// load shows at once, and a break in it changes little.
func (m *Meter) Wakeup(count int, run, wait time.Duration) Wakeup {
	if n := time.Duration(count); n > 0 {
		m.wakeups = m.wakeups/2 + n
		m.sum.Run = m.sum.Run/2 + min(run, n*longestRun)
		m.sum.Wait = m.sum.Wait/2 + min(wait, n*longestWait)
	}
	if m.wakeups == 0 {
		return UsualWakeup()
	}
	return Wakeup{Run: m.sum.Run / m.wakeups, Wait: m.sum.Wait / m.wakeups}
}

// Rate counts requests, and returns their moving average in a second. That follows a burst of load before long queues have formed.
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
