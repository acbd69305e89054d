package sim

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/need"
)

const (
	repeats       = 10
	maxRepeatTime = 10 * time.Minute
)

// repeatedTests has the top-level tests that have been repeated. A plain bug fails most subtests, and one rate is enough to show that.
var repeatedTests sync.Map

// simulate runs a test in virtual time. If t has failed by its end, simulate repeats it with the same seeds and logs how often it
// fails. A seed does not fix the scheduling of goroutines, so the rate tells a race from a bug or a wrong bound that the inputs
// alone bring about. The flag -failfast turns the repeats off.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Cleanup(func() {
		if !t.Failed() || flag.Lookup("test.failfast").Value.String() == "true" {
			return
		}
		topLevel, _, _ := strings.Cut(t.Name(), "/")
		if _, done := repeatedTests.LoadOrStore(topLevel, true); !done {
			logFailureRate(t)
		}
	})
	synctest.Test(t, test)
}

// logFailureRate runs t in new processes, so that no run inherits state from another.
func logFailureRate(t *testing.T) {
	end := time.Now().Add(maxRepeatTime)
	if deadline, ok := t.Deadline(); ok && deadline.Add(-time.Minute).Before(end) {
		end = deadline.Add(-time.Minute) // a timeout would hide the failure
	}
	ctx, cancel := context.WithDeadline(context.Background(), end)
	defer cancel()

	seed := fmt.Sprint("TEST_RUN_SEED=", need.RunSeed())
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	runs, failures := 0, 0
	for ; runs < repeats; runs++ {
		cmd := exec.CommandContext(ctx, os.Args[0], "-test.v", "-test.failfast", "-test.run", pattern)
		cmd.Env = append(os.Environ(), seed, "TMPDIR="+t.TempDir())
		out, _ := cmd.CombinedOutput() // the exit status also covers the parent test's checks across all its subtests
		if ctx.Err() != nil {
			break
		}
		if !bytes.Contains(out, []byte("--- PASS: "+t.Name()+" (")) {
			failures++
		}
	}
	tags := ""
	if need.IsLong {
		tags = " -tags long"
	}
	t.Logf("with the same seeds, %d of %d repeats failed. To run it again, with any HOLDFAST_ variables of this run:\n%s go test%s ./test/sim -run '%s'",
		failures, runs, seed, tags, pattern)
}

// A subtest that fails in every second run is repeated alone, with its seed, and its rate is printed once.
func TestFailureRate(t *testing.T) {
	if runs := os.Getenv("RUNS_DIR"); runs != "" {
		seed := need.Seed(t)
		t.Run(fmt.Sprintf("flaky (%d)", seed), func(t *testing.T) { failEverySecondRun(t, runs) })
		t.Run("sound", func(t *testing.T) { simulate(t, func(*testing.T) {}) })
		t.Error("a check across the subtests")
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^TestFailureRate$")
	cmd.Env = append(os.Environ(), "RUNS_DIR="+t.TempDir(), "REQUIRE_TEST_DEPS=") // outside the gate, seeds are fresh
	out, err := cmd.CombinedOutput()
	if err == nil || bytes.Count(out, []byte("repeats failed")) != 1 || !bytes.Contains(out, []byte("5 of 10 repeats failed")) {
		t.Errorf("got %v, want a failure with a rate of 5 in 10:\n%s", err, out)
	}
}

// failEverySecondRun counts its runs with the files in a directory.
func failEverySecondRun(t *testing.T, dir string) {
	simulate(t, func(t *testing.T) {
		earlier, _ := os.ReadDir(dir)
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(len(earlier))), nil, 0o600); err != nil || len(earlier)%2 == 0 {
			t.Errorf("run %d fails (%v)", len(earlier), err)
		}
	})
}
