// Package wait lets a test wait for a condition, which takes as long as the machine needs, in place of a fixed time.
package wait

import (
	"errors"
	"testing"
	"time"
)

// Timeout is how long a test waits for something that has to happen. It only turns a hang into a failure with a message,
// so it lies far above what a slow and busy machine needs.
const Timeout = 2 * time.Minute

const interval = 5 * time.Millisecond

// final is an error that no more waiting will fix.
type final struct{ error }

// GiveUp marks the error of a condition that cannot become true any more, as when its process has ended.
func GiveUp(err error) error { return final{err} }

// Within calls check until it returns nil. After the timeout, or an error of GiveUp, it returns check's last error.
func Within(timeout time.Duration, check func() error) error {
	deadline := time.Now().Add(timeout)
	for {
		err := check()
		if f, ok := errors.AsType[final](err); ok {
			return f.error
		}
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(interval)
	}
}

// For calls check until it returns nil. After Timeout, the test ends with check's last error.
func For(t testing.TB, check func() error) {
	t.Helper()
	if err := Within(Timeout, check); err != nil {
		t.Fatal(err)
	}
}

// Until is For with a condition that has no more to say than what it waits for, such as "the client to block".
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	For(t, func() error {
		if !holds() {
			return errors.New("waited in vain for " + what)
		}
		return nil
	})
}
