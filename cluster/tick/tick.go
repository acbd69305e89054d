// Package tick schedules periodic work on a common grid. Waking a process costs more than most periodic checks do, so
// an idle node should wake once for all of them.
package tick

import "time"

// Next returns a channel that receives at the next multiple of period on the system clock. Periods that divide each
// other thus fall due together. A step of the clock shifts the grid, but delays no tick.
func Next(period time.Duration) <-chan time.Time { return time.After(Until(time.Now(), period)) }

// Until returns the time from now until the next multiple of period. It skips a tick that is imminent, because timers
// follow the monotonic clock, and the timer for that tick may have fired slightly early.
func Until(now time.Time, period time.Duration) time.Duration {
	return now.Add(period / 64).Truncate(period).Add(period).Sub(now)
}
