package suite

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// StartRedisCluster starts a Redis Cluster of three shards that ends with the test.
func StartRedisCluster(t *testing.T) (nodes []*harness.Node) {
	t.Helper()
	need.Programs(t, "redis-cli")
	create := []string{"--cluster-yes", "--cluster", "create"}
	for range 3 {
		nodes = append(nodes, StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", UnusedPort(t)))
		create = append(create, nodes[len(nodes)-1].Addr)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "redis-cli", create...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, n := range nodes {
		wait.For(t, func() error {
			if info := MustDo(t, n, "CLUSTER", "INFO").(string); !strings.Contains(info, "cluster_state:ok") {
				return fmt.Errorf("not formed: %s", info)
			}
			return nil
		})
	}
	return nodes
}

// UnusedPort returns a port on which nothing listens.
func UnusedPort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}
