package delay

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Prioritize keeps the proxies and Timers of this process punctual and cheap until restore is called:
//
//   - Its threads get real-time priority, because a cable does not wait for a processor. Child processes do not inherit it.
//   - Its goroutines share one processor, so that they wake no other threads.
//   - The runtime's monitor (sysmon) gets a long timer slack instead, since it would otherwise wake every 20 µs.
//
// Without CAP_SYS_NICE it returns an error, and restore must still be called.
func Prioritize() (restore func(), err error) {
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		return func() {}, fmt.Errorf("read the priority: %w", err)
	}
	usual := scheduling{attr, defaultSlack}
	processors := runtime.GOMAXPROCS(1)
	restore = func() {
		scheduleThreads(usual, usual)
		runtime.GOMAXPROCS(processors)
	}
	realTime := &unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}
	return restore, scheduleThreads(scheduling{attr, 2 * time.Millisecond}, scheduling{realTime, defaultSlack})
}

// defaultSlack is that of Linux.
const defaultSlack = 50 * time.Microsecond

// scheduling is how the kernel treats a thread.
type scheduling struct {
	attr  *unix.SchedAttr
	slack time.Duration
}

func scheduleThreads(monitor, others scheduling) error {
	dir, err := os.Open("/proc/self/task")
	if err != nil {
		return err
	}
	defer dir.Close()
	threads, err := dir.Readdirnames(0) // oldest first
	if err != nil {
		return err
	}
	for i, thread := range threads {
		s := others
		if i == 1 { // the first thread that the runtime starts
			s = monitor
		}
		err = s.apply(thread)
		ended := errors.Is(err, unix.ESRCH) || errors.Is(err, os.ErrNotExist)
		if err != nil && !ended {
			return fmt.Errorf("set the priority of thread %s: %w", thread, err)
		}
	}
	return nil
}

func (s scheduling) apply(thread string) error {
	id, err := strconv.Atoi(thread)
	if err != nil {
		return err
	}
	err = unix.SchedSetAttr(id, s.attr, 0)
	if err != nil {
		return err
	}
	return os.WriteFile("/proc/"+thread+"/timerslack_ns", fmt.Append(nil, s.slack.Nanoseconds()), 0)
}
