// Package tick schedules periodic work on a common grid. Waking a process costs more than most periodic checks do, so
// an idle node should wake once for all of them.
package tick

import "time"

// Next returns a channel that receives at the next multiple of period on the system clock. Periods that divide each
// other thus fall due together. A step of the clock shifts the grid, but delays no tick.
func Next(period time.Duration) <-chan time.Time { return time.After(Until(time.Now(), period)) }

// Until returns the time from now until the next tick. It skips one that is imminent: timers follow the monotonic clock,
// and may fire just before it.
func Until(now time.Time, period time.Duration) time.Duration {
	return now.Add(period / 64).Truncate(period).Add(period).Sub(now)
}
