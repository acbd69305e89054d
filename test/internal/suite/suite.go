// Package suite has the helpers that the suites of real processes share. Where package harness returns an error, these
// fail the test.
package suite

import (
	"fmt"
	"os"
	"testing"

	"holdfast/test/kit/harness"
)

// Binary is the path of the binary under test. Main sets it.
var Binary string

// Main is a suite's TestMain: it builds the binary once, before any test's deadline runs.
func Main(m *testing.M) {
	dir, err := os.MkdirTemp("", "holdfast-test-")
	if err == nil {
		Binary, err = harness.Build(dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	status := m.Run()
	os.RemoveAll(dir)
	os.Exit(status)
}
