package harness

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// ThreadCPU returns the processor time of the present thread, which does not count what others use. The
// caller has to lock its goroutine to the thread.
func ThreadCPU(t *testing.T) time.Duration {
	t.Helper()
	var usage unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_THREAD, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
