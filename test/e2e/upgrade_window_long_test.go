//go:build long

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"holdfast/test/internal/suite"
)

// A node with the data of the last release keeps its version for a day, through restarts, or for as long as it is told.
func TestVersionRisesAfterADay(t *testing.T) {
	t.Parallel()
	clock := filepath.Join(t.TempDir(), "clock")
	c := newSingleNode(t, suite.Binary, "--unsafe-clock", clock)
	n := c.Nodes[0]
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.Mkdir(n.Dir, 0o700))
	tar(t, "-xzf", fixture{name: "format7"}.path(".tar.gz"), "-C", n.Dir)
	setClock := func(ahead time.Duration) {
		check(os.WriteFile(clock+".next", []byte(fmt.Sprint(ahead.Milliseconds())), 0o600))
		check(os.Rename(clock+".next", clock))
	}
	restartAfter := func(d time.Duration) {
		check(n.Stop())
		setClock(d)
		check(c.Start())
	}
	wantWindow := func(from time.Time, d time.Duration) {
		t.Helper()
		info, err := n.Info("raft")
		check(err)
		seconds, _ := strconv.ParseInt(info["raft_rollback_until"], 10, 64)
		end := time.Unix(seconds, 0)
		if end.Before(from.Add(d-time.Second)) || end.After(time.Now().Add(d)) || info["raft_cluster_version"] != "7" {
			t.Fatalf("version %s until %v, want 7 for %v", info["raft_cluster_version"], end, d)
		}
		until := "A rollback works until " + end.UTC().Format("2006-01-02 15:04")
		awaitAnswer(t, n, "status", 0, until)
		awaitAnswer(t, n, "upgrade", 0, until, "holdfast upgrade finish")
	}

	began := time.Now()
	check(c.Start())
	wantWindow(began, 24*time.Hour)
	restartAfter(time.Minute)
	wantWindow(began, 24*time.Hour)
	began = time.Now()
	restartAfter(23 * time.Hour) // an absence starts the day again
	wantWindow(began, 47*time.Hour)

	for _, mistake := range []string{"7", "0", "30m", "7000d"} {
		awaitAnswer(t, n, "upgrade hold "+mistake, 1, "at least 1h")
	}
	began = time.Now()
	awaitAnswer(t, n, "upgrade hold 2d", 0, "A rollback works until")
	awaitAnswer(t, n, "upgrade hold 1h", 0, "A rollback works until")
	suite.WaitLog(t, n, `"action":"upgrade/hold"`, `"for":"48h0m0s"`)
	restartAfter(40 * time.Hour)
	wantWindow(began, 71*time.Hour)

	setClock(72 * time.Hour)
	waitForLatestVersion(t, c)
	suite.WaitLog(t, n, "the rollback window has ended")
	awaitAnswer(t, n, "upgrade finish", 0, "is in force")
	awaitAnswer(t, n, "upgrade hold 1d", 1, "already in force")
}
