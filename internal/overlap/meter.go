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
	longestRun  = 60 * time.Microsecond
	longestWait = 200 * time.Microsecond
)

// Meter smooths what a node measures of its processors and its load. It expects samples at regular intervals.
type Meter struct {
	run, wait, rate average
}

// Wakeup takes the times of some wakeups together, and returns the average.
func (m *Meter) Wakeup(count int, run, wait time.Duration) Wakeup {
	if n := time.Duration(count); n > 0 {
		m.run.add(count, float64(min(run/n, longestRun)))
		m.wait.add(count, float64(min(wait/n, longestWait)))
	}
	if m.run.weight == 0 {
		return UsualWakeup()
	}
	return Wakeup{Run: time.Duration(m.run.value), Wait: time.Duration(m.wait.value)}
}

// Rate takes the requests of an interval, and returns the rate that the average request has met.
func (m *Meter) Rate(requests int, interval time.Duration) float64 {
	m.rate.add(requests, float64(requests)/interval.Seconds())
	return m.rate.value
}

// average is a moving average in which a sample counts with its number of events. So a load shows at once, and a break in it
// changes little.
type average struct {
	value, weight float64
}

func (a *average) add(events int, value float64) {
	a.weight = a.weight/2 + float64(events)
	if events > 0 {
		a.value += (value - a.value) * float64(events) / a.weight
	}
}
