package e2e

import (
	"strconv"
	"testing"

	"holdfast/test/internal/loadgen"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// nodeOf returns the node that an agent uses.
func nodeOf(t *testing.T, c *harness.Cluster, agent *harness.Node) *harness.Node {
	t.Helper()
	n, err := c.UsedBy(agent)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// The node that an agent uses is killed, paused or stopped, again and again, while clients use two agents. No client sees an error, nothing is lost,
// and nothing counts twice. HOLDFAST_TEST_AGENTS says how often.
func TestAgentsOutliveNodes(t *testing.T) {
	rounds := harness.Setting(t, "HOLDFAST_TEST_AGENTS", need.Count(3, 6), strconv.Atoi)
	c := suite.Start(t)
	agents := []*harness.Node{suite.StartAgent(t, c, 1), suite.StartAgent(t, c, 2)}
	pauses := map[string]loadgen.Pauses{}
	load := crowd(t, agents, "agents.")
	for round := range rounds {
		victim := nodeOf(t, c, agents[round%2])
		name, fault := "kill", victim.Kill
		switch round % 3 {
		case 1:
			name, fault = "pause", victim.Pause
		case 2:
			name, fault = "stop", victim.Stop
		}
		pause, err := load.Measure(watch, fault)
		if err != nil {
			t.Fatal(err)
		}
		pauses[name] = append(pauses[name], pause)
		if name == "pause" {
			err = victim.Resume()
		} else {
			err = victim.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := c.WaitReady(wait.Patience); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("the longest wait of 20 clients: %v", pauses)
	verify(t, load, c.Nodes[0].Addr)
	suite.Agree(t, c)
}
