package e2e

import (
	"net/http"
	"os"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

func hostName(t *testing.T) string {
	name, err := os.Hostname()
	must(t, err)
	return name
}

// fillUp connects to a node or an agent until it refuses a client. The connections stay open until the test ends.
func fillUp(t *testing.T, n *harness.Node) {
	t.Helper()
	for range 100 {
		if _, err := suite.DialNode(t, n).Do("PING"); err != nil {
			return
		}
	}
	t.Fatalf("%s refuses no client", n)
}

// A full agent says so in its log and in the status at every node, but stays ready.
func TestFullAgentIsNamed(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1, "--max-clients", "5", "--http", suite.AgentHTTP(c))
	suite.StartAgent(t, c, 2)
	awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy", "Agents: 2 of release ")

	fillUp(t, agent)
	suite.WaitLog(t, agent, "max number of clients reached")
	for _, n := range c.Nodes {
		awaitAnswer(t, n, "status", 0, "The agent on "+hostName(t)+" has reached max-clients")
	}
	awaitAnswer(t, c.Nodes[0], "status --json", 0, `"cause": "agent_full"`, `"state": "full"`)
	wait.For(t, func() error {
		_, err := suite.Fetch("http://"+suite.AgentHTTP(c)+"/readyz", http.StatusOK)
		return err
	})

	must(t, agent.Stop())
	awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy", "Agents: 1 of release ")
}

func TestFullNodeIsNamed(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--max-clients", "20")
	fillUp(t, c.Nodes[1])
	awaitAnswer(t, c.Nodes[0], "status --json", 0, `"cause": "maxclients_reached"`, c.Nodes[1].Name+" has reached maxclients")
}
