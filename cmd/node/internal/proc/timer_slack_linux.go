package proc

import (
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	usualTimerSlack = 50 * time.Microsecond // the kernel's default timer slack
	timerSlack      = time.Millisecond

	// startedAgain is an environment variable that marks the re-executed process. Without it, the binary would
	// re-execute itself for ever in a sandbox that ignores the timer slack setting.
	startedAgain = "TIMER_SLACK_IS_SET"
)

// init locks the main goroutine to the main thread, so that SetTimerSlack re-executes the binary from that thread. An
// exec from any other thread would lose the process's parent-death signal.
func init() { runtime.LockOSThread() }

// SetTimerSlack lets the kernel wake this process's threads up to a millisecond late. To do so it re-executes the
// binary, so call it from the main thread before any input or output.
//
// While a thread is blocked on the disk, the Go runtime's monitor thread checks every 20 µs whether it has returned. A
// node waits for the disk with every log entry, and that polling makes up a third of an entry's cost. With more slack
// the monitor sleeps nearly until the disk is done, and a SET takes a quarter less time. An agent wakes the monitor
// whenever it accepts or closes a connection, which PHP makes it do for every page.
//
// Timer slack is set per thread, and inherited by new threads. The runtime starts the monitor before main, so the
// binary has to be executed once more, under the same pid. If that fails, the process is merely slower.
func SetTimerSlack() {
	if os.Getenv(startedAgain) != "" {
		return
	}
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(slack) != usualTimerSlack {
		return // keep a timer slack that somebody has chosen deliberately
	}
	binary, err := os.Executable()
	if err != nil {
		return
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0); err != nil {
		return
	}
	unix.Exec(binary, os.Args, append(os.Environ(), startedAgain+"=1")) // Exec returns only if it fails
	unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(usualTimerSlack), 0, 0, 0)
}
