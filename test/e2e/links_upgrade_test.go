//go:build long

package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// An agent and a tool reach a node of release 0.6.0 without a warning, and encrypt whenever that node is upgraded.
func TestLinksFollowTheNodesRelease(t *testing.T) {
	const password, session = "password-of-the-link", "sess:id-of-the-session"
	released := suite.Release(t, harness.Format8Release)
	c, err := harness.New(harness.Config{Binary: released, Dir: t.TempDir(), Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	node := c.Nodes[0]
	relay := harness.StartRelay(t, node.Addr)
	node.Password = password
	node.Flags = append(node.Flags, "--requirepass", password, "--announce", relay.Addr, "--max-cluster-version", "8")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	node.Addr, relay.Addr = relay.Addr, node.Addr // the agent gets the relay's address
	agent, err := c.StartAgentOf(suite.Binary, 1, "--password", password)
	node.Addr, relay.Addr = relay.Addr, node.Addr
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Kill()

	use := func(when string, wantPlain bool) {
		t.Helper()
		wait.Until(t, "a write "+when, func() bool {
			reply, _ := agent.Do("SET", session, "{}")
			return reply == "OK"
		})
		if got := strings.Contains(relay.Take(), session); got != wantPlain {
			t.Errorf("%s: the agent uses plaintext: got %v, want %v", when, got, wantPlain)
		}
		for _, tool := range [][]string{{"backup", t.TempDir() + "/dump", "--nodes", relay.Addr}, {"member", "list", "--http", node.HTTP}} {
			if out, err := exec.Command(suite.Binary, append(tool, "--password", password)...).CombinedOutput(); err != nil {
				t.Errorf("%s: %s: %v\n%s", when, tool[0], err, out)
			}
		}
		if got := strings.Contains(relay.Take(), password); got != wantPlain {
			t.Errorf("%s: the tool uses plaintext: got %v, want %v", when, got, wantPlain)
		}
	}
	restartWith := func(binary string) {
		t.Helper()
		node.Kill()
		relay.Take()
		node.SetBinary(binary)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
	use("before the upgrade", true)
	for _, alarm := range []string{"protocol error", "possible attack", "cannot use a node"} {
		if log := node.Log() + agent.Log(); strings.Contains(log, alarm) {
			t.Errorf("the logs have %q:\n%s", alarm, log)
		}
	}
	restartWith(suite.Binary)
	use("after the upgrade", false)
	restartWith(released)
	use("after the rollback", true)
}
