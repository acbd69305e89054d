package proc

import (
	"fmt"
	"io/fs"
	"os"
	"time"
)

// Wakeups returns a function for cluster.Config.Wakeups. Each call of that function returns how often this process's
// threads were scheduled since the previous call, and how long in total they ran and waited for a processor. Without
// Linux's scheduler statistics, all three are 0.
func Wakeups() func() (count int, run, wait time.Duration) {
	return wakeupsIn(os.DirFS("/proc/self/task"))
}

// schedstat holds the counters in a thread's /proc file schedstat: see Documentation/scheduler/sched-stats.rst in
// Linux.
type schedstat struct {
	run, wait time.Duration
	count     int
}

func wakeupsIn(tasks fs.FS) func() (int, time.Duration, time.Duration) {
	before := readSchedstats(tasks)
	return func() (count int, run, wait time.Duration) {
		now := readSchedstats(tasks)
		for thread, s := range now {
			count += s.count - before[thread].count
			run += s.run - before[thread].run
			wait += s.wait - before[thread].wait
		}
		before = now
		return count, run, wait
	}
}

// readSchedstats returns the scheduler statistics of each thread in tasks, by thread id. It skips a thread that it
// cannot read, such as one that has just exited.
func readSchedstats(tasks fs.FS) map[string]schedstat {
	all := map[string]schedstat{}
	threads, _ := fs.ReadDir(tasks, ".")
	for _, thread := range threads {
		text, _ := fs.ReadFile(tasks, thread.Name()+"/schedstat")
		var s schedstat
		if _, err := fmt.Sscan(string(text), &s.run, &s.wait, &s.count); err == nil {
			all[thread.Name()] = s
		}
	}
	return all
}
