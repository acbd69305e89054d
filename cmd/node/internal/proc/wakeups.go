package proc

import (
	"fmt"
	"io/fs"
	"os"
	"time"
)

// Wakeups returns a function for cluster.Config.Wakeups. Without Linux's scheduler statistics, that counts none.
func Wakeups() func() (count int, run, wait time.Duration) {
	return wakeupsIn(os.DirFS("/proc/self/task"))
}

// schedstat is a thread's file of that name: see Documentation/scheduler/sched-stats.rst in Linux.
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

// readSchedstats leaves out what it cannot read, such as a thread that has just ended.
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
