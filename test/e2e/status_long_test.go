//go:build long

package e2e

import (
	"fmt"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// Every node gives the hint, wherever the touches come in, and each of its commands ends it.
func TestStatusHintsAtTouchPolicy(t *testing.T) {
	t.Parallel()
	const prefix, command = "my \x1bapp:", `POLICY SET "my \x1bapp:" TOUCH `
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	key := func(i int) string { return fmt.Sprintf("%s%032d", prefix, i%20) }
	must(t, harness.Fill(agent.Addr, 20, func(i int) []string { return []string{"SET", key(i), `{"cookie":{}}`, "EX", "86400"} }))
	for _, n := range append([]*harness.Node{agent}, c.Nodes...) {
		must(t, harness.Fill(n.Addr, 600, func(i int) []string { return []string{"EXPIRE", key(i), "86400"} }))
	}
	conn := suite.DialNode(t, c.Nodes[0])
	for _, value := range []string{"5%,local", "0%"} {
		suite.Do(t, conn, "POLICY", "DEL", prefix)
		for _, n := range c.Nodes {
			awaitAnswer(t, n, "status", 0, "Healthy", "Hint: ", command+value)
			awaitMetrics(t, n, `holdfast_health{cause="none",level="ok"`)
		}
		fmt.Fprint(conn, command+value+"\r\n")
		_, err := conn.Receive()
		must(t, err)
		for _, n := range c.Nodes {
			awaitAnswer(t, n, "status --json", 0, `"hints": []`)
		}
	}
}
