package proc

import (
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	usualTimerSlack = 50 * time.Microsecond // the kernel's default
	timerSlack      = time.Millisecond

	// startedAgain is in the environment of the second start. Without it, the program would start for
	// ever where a sandbox ignores the setting.
	startedAgain = "TIMER_SLACK_IS_SET"
)

// The main thread has to start the program again. With any other thread the process would lose the signal that it
// gets at the end of its parent. So main stays on its thread until then.
func init() { runtime.LockOSThread() }

// SetTimerSlack lets the kernel wake this process's threads up to a millisecond late.
//
// While a thread waits for the disk, another one of the Go runtime looks every 20 µs whether it is
// back. A node waits for the disk with every log entry, so that was a third of what an entry cost.
// With more slack the thread sleeps nearly until the disk is done, and a SET takes a quarter less time. An agent
// wakes that thread whenever it accepts or closes a connection, which PHP makes it do for every page.
//
// The kernel has this setting for each thread, and a new thread inherits it. The runtime has started
// that thread before main. So the program has to start once more, as the same process. If that
// does not work, the node is only slower.
func SetTimerSlack() {
	if os.Getenv(startedAgain) != "" {
		return
	}
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(slack) != usualTimerSlack {
		return // somebody has chosen a value
	}
	program, err := os.Executable()
	if err != nil {
		return
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0); err != nil {
		return
	}
	unix.Exec(program, os.Args, append(os.Environ(), startedAgain+"=1")) // it returns only if it fails
	unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(usualTimerSlack), 0, 0, 0)
}
