//go:build long

package frameworks

import (
	"testing"

	"holdfast/test/internal/suite"
)

// A user of Spring Security's form login stays logged in, and no visit is lost, while each node is killed in turn.
func TestSpringBoot(t *testing.T) {
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	port := c.Base + 4 // between those of the nodes and of the agent
	suite.StartFramework(t, "Spring Boot", "", port, agent.Addr)
	visitor := suite.LogIn(t, "Spring Boot", port)
	if keys := suite.MustDo(t, c.Nodes[0], "KEYS", "spring:session:sessions:*").([]any); len(keys) != 1 {
		t.Fatalf("the cluster holds the sessions %q, want one", keys)
	}
	visitor.Stay(t, 1)
	suite.KillNodesUnder(t, c, []*suite.Visitor{visitor})
}
