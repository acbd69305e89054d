//go:build long

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// Two VMs return to snapshots from before an upgrade while the third node is down, and take a write. When that node is back,
// all stop serving, and either side can be recovered with its own write, as docs/operate/recover.md says.
func TestTwoHistories(t *testing.T) { fromReleases(t, testTwoHistories) }

func testTwoHistories(t *testing.T, old release) {
	need.Met(t, "the previous release", old.err)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	set := func(n *harness.Node, value string) {
		t.Helper()
		wait.For(t, func() error { _, err := n.Do("SET", "k", value); return err })
	}
	c, err := harness.New(harness.Config{Binary: old.binary, Dir: t.TempDir()})
	must(err)
	suite.EndsWith(t, c)
	must(c.Start())
	copies, keeper := c.Nodes[:2], c.Nodes[2]
	set(keeper, "old")
	for _, n := range c.Nodes {
		must(n.Stop())
		must(exec.Command("cp", "-a", n.Dir, n.Dir+".copy").Run())
		n.SetBinary(suite.Binary)
	}
	must(c.Start())
	waitForLatestVersion(t, c)
	set(keeper, "kept")
	wait.For(t, func() error { // until the keeper has saved that the others have committed the write
		index, err := keeper.Index("raft_commit_index")
		peers, _ := os.ReadFile(keeper.Dir + "/raft/peers")
		if err == nil && strings.Count(string(peers), fmt.Sprintf(`"Index":%d,`, index)) < 2 {
			err = fmt.Errorf("entry %d is not in %s", index, peers)
		}
		return err
	})
	must(keeper.Kill())

	for _, n := range copies {
		must(n.Kill())
		must(n.Wipe())
		must(os.Rename(n.Dir+".copy", n.Dir))
	}
	for _, n := range copies {
		must(n.Start())
	}
	set(copies[0], "forked")
	set(copies[1], "forked")
	wantRecover(t, keeper, false, "leads a history that lacks entry", "Keep this directory")

	must(keeper.Start())
	for _, n := range c.Nodes {
		wait.For(t, func() error {
			if err := n.Ready(); err == nil || !strings.Contains(err.Error(), "holdfast recover") {
				return fmt.Errorf("%s says %v", n, err)
			}
			return nil
		})
	}
	for _, n := range c.Nodes {
		must(n.Stop())
	}
	wantRecover(t, copies[0], true, "WARNING", "old copy")
	for n, want := range map[*harness.Node]string{keeper: "kept", copies[0]: "forked"} {
		clusterID := regexp.MustCompile(`--confirm (\S+)`).FindStringSubmatch(wantRecover(t, n, true))[1]
		wantRecover(t, n, true, "--confirm", clusterID)
		must(n.Start())
		must(n.WaitReady(wait.Patience))
		if got, err := n.Do("GET", "k"); got != want {
			t.Errorf("%s has %v, %v, want %q", n, got, err, want)
		}
		must(n.Stop())
	}
}
