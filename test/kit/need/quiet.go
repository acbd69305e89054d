package need

import (
	"os"
	"testing"
)

// IsQuiet reports whether bounds on real time hold. A test cannot tell a slow program from a busy machine, so whoever runs
// `make test-long` has to state with HOLDFAST_QUIET=1 that nothing else uses the machine.
func IsQuiet() bool { return IsLong && os.Getenv("HOLDFAST_QUIET") == "1" }

// Quiet skips a test whose whole subject is how long something takes, unless the machine is quiet.
func Quiet(t testing.TB) {
	t.Helper()
	if !IsQuiet() {
		t.Skip("this test needs a quiet machine: HOLDFAST_QUIET=1 make test-long")
	}
}

// TooSlow reports that a bound on real time was exceeded. The summary of `make test-long` lists that, and it fails the test only
// on a quiet machine.
func TooSlow(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Logf(format, args...)
	t.Log("--- SLOW:", t.Name())
	if IsQuiet() {
		t.Fail()
	}
}
