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
	"holdfast/test/kit/wait"
)

// Two VMs return to snapshots from before an upgrade while the third node is down, and take a write. When that node is back,
// all stop serving, and either side can be recovered with its own write, as docs/operate/recover.md says.
func TestTwoHistories(t *testing.T) { fromReleases(t, olderReleases, testTwoHistories) }

func testTwoHistories(t *testing.T, old release) {
	c, err := harness.New(harness.Config{Binary: old.binary(t), Dir: t.TempDir()})
	must(t, err)
	suite.EndsWith(t, c)
	must(t, c.Start())
	copies, keeper := c.Nodes[:2], c.Nodes[2]
	setSoon(t, keeper, "old")
	for _, n := range c.Nodes {
		must(t, n.Stop())
		must(t, exec.Command("cp", "-a", n.Dir, n.Dir+".copy").Run())
		n.SetBinary(suite.Binary)
	}
	must(t, c.Start())
	finishUpgrade(t, c)
	setSoon(t, keeper, "kept")
	wait.For(t, func() error { // until the keeper has saved that the others have committed the write
		index, err := keeper.Index("raft_commit_index")
		peers, _ := os.ReadFile(keeper.Dir + "/raft/peers")
		if err == nil && strings.Count(string(peers), fmt.Sprintf(`"Index":%d,`, index)) < 2 {
			err = fmt.Errorf("entry %d is not in %s", index, peers)
		}
		return err
	})
	must(t, keeper.Kill())

	for _, n := range copies {
		must(t, n.Kill())
		must(t, n.Wipe())
		must(t, os.Rename(n.Dir+".copy", n.Dir))
	}
	for _, n := range copies {
		must(t, n.Start())
	}
	setSoon(t, copies[0], "forked")
	setSoon(t, copies[1], "forked")
	wantRecover(t, keeper, false, "leads a history that lacks entry", "Keep this directory")

	must(t, keeper.Start())
	for _, n := range c.Nodes {
		wait.For(t, func() error {
			if err := n.Ready(); err == nil || !strings.Contains(err.Error(), "holdfast recover") {
				return fmt.Errorf("%s says %v", n, err)
			}
			return nil
		})
		awaitAnswer(t, n, "status", 1, "ran from an old copy", "#two-histories")
	}
	for _, n := range c.Nodes {
		must(t, n.Stop())
	}
	wantRecover(t, copies[0], true, "WARNING", "old copy")
	for n, want := range map[*harness.Node]string{keeper: "kept", copies[0]: "forked"} {
		clusterID := regexp.MustCompile(`--confirm (\S+)`).FindStringSubmatch(wantRecover(t, n, true))[1]
		wantRecover(t, n, true, "--confirm", clusterID)
		must(t, n.Start())
		must(t, n.WaitReady(wait.Timeout))
		if got, err := n.Do("GET", "k"); got != want {
			t.Errorf("%s has %v, %v, want %q", n, got, err, want)
		}
		must(t, n.Stop())
	}
}

// The first node's VM returns to when it was alone, program included, while the cluster version is held back. The other two
// are strangers to it. They go on, also after a restart.
func TestLoneCopyOfEarlierRelease(t *testing.T) {
	fromReleases(t, olderReleases, testLoneCopyOfEarlierRelease)
}

func testLoneCopyOfEarlierRelease(t *testing.T, old release) {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir()})
	must(t, err)
	suite.EndsWith(t, c)
	first, others := c.Nodes[0], c.Nodes[1:]
	alone := first.With("--join", first.Bus, "--bootstrap-expect", "1")
	alone.SetBinary(old.binary(t))
	t.Cleanup(func() { alone.Kill() })
	must(t, alone.Start())
	must(t, alone.WaitReady(wait.Timeout))
	must(t, alone.Stop())
	must(t, exec.Command("cp", "-a", first.Dir, first.Dir+".copy").Run())
	for _, n := range c.Nodes {
		n.Env = []string{fmt.Sprint("HOLDFAST_MAX_CLUSTER_VERSION=", old.version)}
	}
	must(t, c.Start())
	must(t, first.Kill())
	setSoon(t, others[0], "kept")
	must(t, first.Wipe())
	must(t, os.Rename(first.Dir+".copy", first.Dir))
	for _, n := range others { // a copy that hears of the leader before it has elected itself simply catches up
		must(t, n.Pause())
	}
	must(t, alone.Start())
	must(t, alone.WaitReady(wait.Timeout))
	for _, n := range others {
		must(t, n.Resume())
	}
	for _, n := range others {
		wait.Until(t, n.Name+" has met the copy", func() bool { // one that was excluded may stop before the other node meets it
			return strings.Contains(n.Log(), "refusal ignored") || strings.Contains(others[0].Log()+others[1].Log(), "member excluded")
		})
		must(t, n.Stop())
		must(t, n.Start())
		must(t, n.WaitReady(wait.Timeout))
		if got, err := n.Do("GET", "k"); got != "kept" {
			t.Errorf("%s has %v, %v", n, got, err)
		}
	}
}

func setSoon(t *testing.T, n *harness.Node, value string) {
	t.Helper()
	wait.For(t, func() error {
		_, err := n.Do("SET", "k", value)
		return err
	})
}
