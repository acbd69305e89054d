//go:build long

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// Data directories are deleted under running nodes. The cluster goes on while a majority has its
// files. Then it refuses writes, and a backup still saves the keys.
func TestDeletedDirectories(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	waitForLatestVersion(t, c) // a node that cannot record the version ends
	remove := func(n *harness.Node) {
		t.Helper()
		wait.For(t, func() error { return os.RemoveAll(n.Dir) }) // it fails if the node creates a file meanwhile
		suite.WaitLog(t, n, "was deleted")
		wait.For(t, func() error {
			err := n.Ready()
			if err == nil {
				t.Fatalf("%s is ready without its directory", n)
			}
			if !strings.Contains(err.Error(), "was deleted") {
				return fmt.Errorf("%s: got %v, want the reason why it is not ready", n, err)
			}
			return nil
		})
	}
	first, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	remove(first)
	others := c.Others(first)
	if _, err := others[0].Do("SET", "k", "with a majority"); err != nil {
		t.Fatal(err)
	}
	for _, n := range others { // a follower applies a write after its acknowledgement
		local := suite.DialNode(t, n)
		suite.Do(t, local, "READONLY")
		wait.For(t, func() error {
			if value, err := local.Do("GET", "k"); value != "with a majority" {
				return fmt.Errorf("%s has %v, %v", n, value, err)
			}
			return nil
		})
	}
	remove(others[0])
	remove(others[1])
	if reply, err := others[0].Do("SET", "k", "without one"); err == nil {
		t.Errorf("a write was acknowledged: %v", reply)
	}
	wait.For(t, func() error {
		_, err := others[0].Do("SET", "k", "without one")
		return lacks(fmt.Sprint(err), []string{"CLUSTERDOWN a data directory was deleted"})
	})
	awaitAnswer(t, others[0], "status", 1, "The data directory of "+first.Name+" was deleted")
	backup := filepath.Join(t.TempDir(), "backup.rdb")
	if out, err := exec.Command(suite.Binary, "backup", backup, "--from", "redis://"+others[0].Addr).CombinedOutput(); err != nil {
		t.Fatalf("backup: %v\n%s", err, out)
	}
	if data, err := os.ReadFile(backup); err != nil || !strings.Contains(string(data), "with a majority") {
		t.Errorf("the backup lacks the key: %v", err)
	}
	for _, n := range c.Nodes {
		if _, err := os.Stat(n.Dir); err == nil || !n.Running() {
			t.Errorf("%s has ended, or has created its directory again", n)
		}
	}
}
