package need

import "testing"

// Quiet skips a test whose whole subject is how long something takes, unless the machine is quiet.
func Quiet(t testing.TB) {
	t.Helper()
	if !IsQuiet {
		t.Skip("this test needs a quiet machine: make test-long")
	}
}

// TooSlow reports that a bound on real time was exceeded. That fails the test on a quiet machine. In `make test`, where tests
// compete for the processors, it is only logged.
func TooSlow(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Logf(format, args...)
	if IsQuiet {
		t.Fail()
	}
}
