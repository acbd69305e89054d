package suite

import (
	"fmt"
	"testing"

	"holdfast/test/internal/loadgen"
	"holdfast/test/kit/harness"
)

// Start starts a cluster of three nodes that ends with the test.
func Start(t *testing.T, flags ...string) *harness.Cluster {
	t.Helper()
	c, err := harness.New(harness.Config{Binary: Binary, Dir: t.TempDir(), Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c
}

// EndsWith ends a cluster with the test. If the test has failed, it prints the logs of the nodes. A marked session id in a log fails the test.
func EndsWith(t *testing.T, c *harness.Cluster) {
	t.Cleanup(func() {
		c.Close()
		for _, n := range c.Nodes {
			RefuseMarkedIDs(t, n.Log(), n.Name)
		}
		if t.Failed() {
			for _, n := range c.Nodes {
				t.Logf("log of %s:\n%s", n.Name, n.Log())
			}
		}
	})
}

// Agree checks that all nodes have the same state.
func Agree(t *testing.T, c *harness.Cluster) {
	t.Helper()
	if err := c.Agree(); err != nil {
		t.Error(err)
	}
}

// Do runs a command. An error ends the test.
func Do(t *testing.T, c *harness.Conn, args ...string) any {
	t.Helper()
	reply, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%v: %v", args, err)
	}
	return reply
}

// StartLoad starts clients that end with the test at the latest. Otherwise they could reach the
// cluster of the next test, which may get the same ports.
func StartLoad(t *testing.T, c *harness.Cluster, addrs []string, options loadgen.Options) *loadgen.Load {
	load := loadgen.Start(addrs, options)
	t.Cleanup(func() {
		c.Close() // so that no client waits for a paused node
		load.Stop()
	})
	return load
}

// Reads returns how often all nodes together have been asked for a key with GET.
func Reads(t *testing.T, c *harness.Cluster) (total int) {
	t.Helper()
	for _, n := range c.Nodes {
		info, err := n.Info("commandstats")
		if err != nil {
			t.Fatal(err)
		}
		var calls int
		fmt.Sscanf(info["cmdstat_get"], "calls=%d", &calls)
		total += calls
	}
	return total
}
