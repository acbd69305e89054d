//go:build long

package e2e

import (
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// A frozen agent is named, and neither it nor the idle agents beside it add to the log.
func TestSilentAgentIsNamed(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--digest-interval", "0", "--election-timeout", "5s") // divergence checks and elections add log entries
	frozen := suite.StartAgent(t, c, 1)
	suite.StartAgent(t, c, 2)
	suite.StartAgent(t, c, 3)
	awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy", "Agents: 3 of release ")
	used, err := c.UsedBy(frozen)
	must(t, err)
	leader, err := c.Leader()
	must(t, err)
	time.Sleep(2 * time.Second) // the agents register
	before, err := leader.Index("raft_commit_index")
	must(t, err)

	must(t, frozen.Pause())
	suite.WaitLog(t, used, "agents have fallen silent")
	if after, err := leader.Index("raft_commit_index"); err != nil || after != before {
		t.Errorf("the log has grown from %d to %d entries: %v", before, after, err)
	}
	for _, n := range c.Nodes {
		awaitAnswer(t, n, "status", 0, "The agent on "+hostName(t)+" has stopped contacting the nodes", "Agents: 2 of release ")
	}
	awaitAnswer(t, used, "status --json", 0, `"cause": "agent_silent"`, `"state": "silent"`)

	must(t, frozen.Resume())
	awaitAnswer(t, used, "status", 0, "Healthy", "Agents: 3 of release ")
}

// An agent of 0.5.0 is named in a hint, and the cluster stays healthy.
func TestAgentOfRelease050IsNamed(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	old, err := c.StartAgentOf(suite.Release(t, harness.Format7Release), 1)
	must(t, err)
	defer old.Kill()
	awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy", "Hint: The agent on "+hostName(t)+" runs another release than its node: 0.5.0 or earlier.")
}

// A node of 0.5.0 ignores what an agent says about itself, even while that agent is full.
func TestFullAgentAtRelease050(t *testing.T) {
	t.Parallel()
	c, err := harness.New(harness.Config{Binary: suite.Release(t, harness.Format7Release), Dir: t.TempDir()})
	must(t, err)
	suite.EndsWith(t, c)
	must(t, c.Start())
	agent, err := c.StartAgentOf(suite.Binary, 1, "--max-clients", "5")
	must(t, err)
	defer agent.Kill()
	client := suite.DialNode(t, agent)
	suite.Do(t, client, "SET", "k", "v")
	fillUp(t, agent)
	time.Sleep(2 * time.Second) // the agent's health checks report the refusal
	suite.Do(t, client, "SET", "k", "v")
	for _, n := range c.Nodes {
		stats, err := n.Info("errorstats", "commandstats")
		offers := "rejected_" + strings.Replace(stats["errorstat_ERR"], "count", "calls", 1) + "," // of TLS, one for each connection
		if err != nil || stats["errorstat_ERR"] != "" && !strings.Contains(stats["cmdstat_echo"], offers) {
			t.Errorf("%s has counted other errors: %v, %v", n, stats, err)
		}
	}
	awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy", "Agents: 1 of unknown release")
}
