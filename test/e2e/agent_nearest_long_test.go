//go:build long

package e2e

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// Two nodes are behind slow proxies, and the agent is given one of those. It moves to the third node while clients write and
// subscribe.
func TestAgentMovesToNearestNode(t *testing.T) {
	t.Parallel()
	testAgentMoves(t, suite.Binary)
}

func testAgentMoves(t *testing.T, binary string) {
	const far = 20 * time.Millisecond
	c, err := harness.New(harness.Config{Binary: binary, Dir: t.TempDir()})
	must(t, err)
	suite.EndsWith(t, c)
	var proxies []string
	for i, delay := range []time.Duration{far, far, 0} {
		n := c.Nodes[i]
		proxies = append(proxies, startDelayingProxy(t, n.Addr, delay))
		n.Flags = append(n.Flags, "--announce", proxies[i])
	}
	must(t, c.Start())
	address := fmt.Sprint("127.0.0.1:", c.Base+9)
	agent := harness.NewProcess("agent", address, t.TempDir(), suite.Binary, "agent", "--nodes", proxies[0], "--listen", address, "--commit-timeout", "2m")
	must(t, agent.Start())
	defer agent.Kill()
	must(t, agent.WaitServing(wait.Timeout))
	subscriber := suite.DialNode(t, agent)
	suite.Do(t, subscriber, "SUBSCRIBE", "news")
	load := crowd(t, []*harness.Node{agent}, "nearest.")
	sent := 0
	publish := func() {
		sent++
		suite.MustDo(t, agent, "PUBLISH", "news", strconv.Itoa(sent))
		subscriber.SetReadDeadline(time.Now().Add(wait.Timeout))
		message, err := subscriber.Receive()
		must(t, err)
		if got, want := fmt.Sprint(message), fmt.Sprintf("[message news %d]", sent); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	wait.For(t, func() error {
		publish()
		info, err := agent.Info("server")
		microseconds, _ := strconv.ParseInt(info["agent_node_distance_usec"], 10, 64)
		if info["agent_node"] != c.Nodes[2].Name || microseconds <= 0 || microseconds >= far.Microseconds() {
			return fmt.Errorf("the agent uses %q at %d µs (%v):\n%s", info["agent_node"], microseconds, err, agent.Log())
		}
		return nil
	})
	publish()
	letWrite(t, load)
	verify(t, load, c.Nodes[0].Addr)
}
