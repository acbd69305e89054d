package suite

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// WaitSaved waits until the node takes no snapshot. Nodes take one by themselves when the log has
// grown enough.
func WaitSaved(t *testing.T, n *harness.Node) {
	t.Helper()
	wait.Until(t, "the end of the snapshot", func() bool {
		info, err := n.Info("persistence")
		if err != nil {
			t.Fatal(err)
		}
		return info["rdb_bgsave_in_progress"] == "0"
	})
}

// DialNode opens a connection that ends with the test.
func DialNode(t *testing.T, n *harness.Node) *harness.Conn {
	t.Helper()
	conn, err := n.Dial()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// WaitLog waits until a node has logged some texts.
func WaitLog(t *testing.T, n *harness.Node, want ...string) {
	t.Helper()
	for _, text := range want {
		wait.For(t, func() error {
			if log := n.Log(); !strings.Contains(log, text) {
				return fmt.Errorf("%s has not logged %q:\n%s", n.Name, text, log)
			}
			return nil
		})
	}
}

// StartRedis starts a redis-server that ends with the test, or skips the test.
func StartRedis(t *testing.T, flags ...string) *harness.Node {
	t.Helper()
	need.Programs(t, "redis-server")
	redis, err := harness.StartRedis(t.TempDir(), flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { redis.Kill() })
	return redis
}

// ClientsDir is the directory of the Node.js clients and their packages.
func ClientsDir() string { return filepath.Join(harness.Root(), "test", "internal", "clients") }

// MustDo runs a command on a connection of its own. An error ends the test.
func MustDo(t testing.TB, n *harness.Node, args ...string) any {
	t.Helper()
	reply, err := n.Do(args...)
	if err != nil {
		t.Fatalf("%.200q: %v", args, err)
	}
	return reply
}

// StartAgent starts an agent of a cluster. It ends with the test.
func StartAgent(t *testing.T, c *harness.Cluster, i int, flags ...string) *harness.Node {
	t.Helper()
	agent, err := c.StartAgent(i, flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		agent.Kill()
		RefuseMarkedIDs(t, agent.Log(), agent.Name)
		if t.Failed() {
			t.Logf("log of %s:\n%s", agent.Name, agent.Log())
		}
	})
	return agent
}
