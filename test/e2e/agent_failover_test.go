package e2e

import (
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"holdfast/test/internal/loadgen"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// nodeOf returns the node that an agent uses. An agent serves before it has one.
func nodeOf(t *testing.T, c *harness.Cluster, agent *harness.Node) (n *harness.Node) {
	t.Helper()
	wait.For(t, func() (err error) {
		n, err = c.UsedBy(agent)
		return err
	})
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
		if err := c.WaitReady(wait.Timeout); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("the longest wait of 20 clients: %v", pauses)
	verify(t, load, c.Nodes[0].Addr)
	suite.Agree(t, c)
}

// The nodes serve TLS on a second port. An agent that is given one of them learns that port of the others, and outlives it.
func TestAgentLearnsTLSPorts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(filepath.Join(dir, "node"), "node", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: dir, Flags: []string{"--tls-cert", cert, "--tls-key", key}})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	secure := func(i int) string { return fmt.Sprint("127.0.0.1:", c.Base+5+i) }
	for i, n := range c.Nodes {
		n.Flags = append(n.Flags, "--tls-listen", secure(i))
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprint("127.0.0.1:", c.Base+9)
	agent := harness.NewProcess("agent", address, dir, suite.Binary, "agent", "--nodes", secure(0), "--listen", address,
		"--tls", "--tls-ca", ca.File, "--commit-timeout", "2m")
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	defer agent.Kill()
	if err := agent.WaitServing(wait.Timeout); err != nil {
		t.Fatal(err)
	}
	suite.MustDo(t, agent, "SET", "k", "v")
	if err := nodeOf(t, c, agent).Kill(); err != nil {
		t.Fatal(err)
	}
	if got := suite.MustDo(t, agent, "GET", "k"); got != "v" {
		t.Errorf("got %v", got)
	}
}
