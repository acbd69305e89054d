package suite

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// AgreeOnPlace waits until all nodes take clients, and returns the one that they name to clients on this
// machine.
func AgreeOnPlace(t *testing.T, c *harness.Cluster) (agreed *harness.Node) {
	t.Helper()
	wait.For(t, func() error {
		named, others := map[string]bool{}, 0
		for _, n := range c.Nodes {
			pair, err := n.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
			if err != nil {
				t.Fatal(err)
			}
			sentinels, err := n.Do("SENTINEL", "SENTINELS", "mymaster")
			if err != nil {
				t.Fatal(err)
			}
			if list, ok := sentinels.([]any); ok {
				others += len(list)
			}
			named[strings.Join(strings.Fields(strings.Trim(fmt.Sprint(pair), "[]")), ":")] = true
		}
		for _, n := range c.Nodes {
			if len(named) == 1 && named[n.Addr] && others == len(c.Nodes)*(len(c.Nodes)-1) {
				agreed = n
				return nil
			}
		}
		return fmt.Errorf("the nodes name %v, and %d others", named, others)
	})
	return agreed
}

// SentinelAddr returns an address for --sentinel-listen of node i, from 1 to 3, or of an agent if i is 0. It lies between
// the HTTP ports of the nodes and of the agent.
func SentinelAddr(c *harness.Cluster, i int) string { return fmt.Sprint("127.0.0.1:", c.Base+1004+i) }
