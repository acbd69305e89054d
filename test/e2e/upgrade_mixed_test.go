//go:build long

package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// The previous release took quotes, a line end and a BOM for parts of the password, the directory and the secret. A rolling upgrade
// keeps all three, and the operator can then fix the files one node at a time.
func TestUpgradeKeepsFormerReadings(t *testing.T) {
	t.Parallel()
	const secret, warning = "hunter2hunter2hunter2hunter2\n", "read a setting differently"
	c := clusterOf(t, harness.Config{Binary: format2.binary(t), Plain: true})
	for _, n := range c.Nodes {
		n.Flags = slices.Delete(n.Flags, slices.Index(n.Flags, "--dir"), slices.Index(n.Flags, "--dir")+2)
		n.Flags = append(n.Flags, "--config", writeText(t, n.Dir+".conf", "requirepass 'hunter2'\n"),
			"--secret-file", writeText(t, n.Dir+".secret", "\ufeff"+secret))
		n.Env, n.Password = []string{"HOLDFAST_DIR=" + n.Dir + "\n"}, "'hunter2'"
	}
	must(t, c.Start())
	suite.MustDo(t, c.Nodes[0], "SET", "k", "v")
	restart := func(n *harness.Node, change func(), passwords ...string) {
		must(t, n.Stop())
		change()
		must(t, c.Start())
		for _, n.Password = range passwords {
			if got := suite.MustDo(t, n, "GET", "k"); got != "v" {
				t.Errorf("%s with the password %s: got %v", n, n.Password, got)
			}
		}
	}
	for _, n := range c.Nodes {
		restart(n, func() { n.SetBinary(suite.Binary) }, "hunter2", "'hunter2'")
		suite.WaitLog(t, n, warning, "line 1: requirepass", `"HOLDFAST_DIR"`, `"--secret-file"`)
		if _, err := os.Stat(n.Dir); err == nil {
			t.Errorf("%s has made a second directory", n)
		}
	}

	n := c.Nodes[0]
	restart(n, func() {
		must(t, os.Rename(n.Dir+"\n", n.Dir))
		writeText(t, n.Dir+".conf", "requirepass hunter2\n")
		writeText(t, n.Dir+".secret", secret)
	}, "hunter2")
	restart(n, func() { writeText(t, n.Dir+".conf", "requirepass 'hunter2-new'\n") }, "hunter2-new")
	wantReplyError(t, n, "WRONGPASS", "AUTH", "'hunter2-new'")
	if log := n.Log(); strings.Count(log, warning) != 3 || strings.Contains(log, "hunter2") {
		t.Errorf("want the three warnings of one start, and no credential:\n%s", log)
	}
}

// During an upgrade, the nodes of the previous release count by their work too, as followers and as the leader.
func TestMayStopAmongReleases(t *testing.T) {
	t.Parallel()
	c, err := harness.New(harness.Config{Binary: format3.binary(t), Dir: t.TempDir()})
	must(t, err)
	suite.EndsWith(t, c)
	upgraded, old, hung := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	upgraded.SetBinary(suite.Binary)
	must(t, c.Start())
	wait.For(t, func() error {
		_, err := old.Do("CLUSTER", "FAILOVER")
		return err
	})
	awaitAnswer(t, upgraded, "may-stop "+old.Name, 0)
	awaitAnswer(t, old, "may-stop", 1, "earlier release")
	awaitAnswer(t, old, "status", 0, "voter")

	must(t, hung.Pause())
	awaitAnswer(t, upgraded, "may-stop "+old.Name, 1, hung.Name+": silent")
	must(t, hung.Resume())
}

func TestAgentMovesAmongOlderNodes(t *testing.T) {
	t.Parallel()
	testAgentMoves(t, format3.binary(t))
}
