//go:build long

package compat

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// timedOut matches the error of a client whose time limit has passed. The guide recommends limits of 1 to 2 s.
var timedOut = regexp.MustCompile(`(?i)timeout|timed out`)

// Clients in Sentinel mode have all nodes as their sentinels. When the node dies that they use, they go on
// with another one. HOLDFAST_FRAMEWORKS says how often each node is killed. Default: 1.
func TestSentinelClients(t *testing.T) {
	t.Parallel()
	need.Success(t, "/usr/bin/python3", "-c", "import redis")
	need.Success(t, "ruby", "-rredis", "-e", "")
	kills := harness.Setting(t, "HOLDFAST_FRAMEWORKS", 1, strconv.Atoi)
	const password = "secret"
	c := startAnnounced(t, password)

	env := []string{"NODES=" + strings.Join(c.Addrs(), ","), "PASSWORD=" + password}
	script := func(name string) string { return filepath.Join(suite.ClientsDir(), "counters", "sentinel-"+name) }
	failover := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: c.Addrs(), SentinelPassword: password, Password: password,
		DialerRetries: 1, DialTimeout: 10 * time.Second, ReadTimeout: time.Second})
	defer failover.Close()
	clients := []*suite.Counter{
		suite.StartCounter(t, "node-redis", env, "node", script("node-redis.js")),
		suite.StartCounter(t, "ioredis", env, "node", script("ioredis.js")),
		suite.StartCounter(t, "redis-py", env, "/usr/bin/python3", script("redis-py.py")),
		suite.StartCounter(t, "redis-rb", env, "ruby", script("redis-rb.rb")),
		suite.Count(t, "go-redis", func(ctx context.Context, key string) (int64, error) { return failover.Incr(ctx, key).Result() }),
	}
	for _, client := range clients {
		client.WaitOK(t, 20)
	}
	waits, errors := map[*suite.Counter][]time.Duration{}, map[*suite.Counter]int{}
	for _, fault := range []struct {
		name   string
		times  int
		begin  func(*harness.Node) error
		errors int // at most: when a node dies, the command that is on its way can fail
	}{
		{"killed", kills, (*harness.Node).Kill, 1},
		{"stopped", 1, (*harness.Node).Stop, 0},
		{"paused", 1, (*harness.Node).Pause, 1},
	} {
		for i := range fault.times * len(c.Nodes) {
			n := c.Nodes[i%len(c.Nodes)]
			used := suite.AgreeOnPlace(t, c)
			if fault.name == "paused" && n != used {
				continue // the time limits of the clients take long
			}
			for _, client := range clients {
				client.Reset()
			}
			if err := fault.begin(n); err != nil {
				t.Fatal(err)
			}
			for _, client := range clients {
				client.WaitOK(t, 20)
				_, pause, failure := client.State()
				t.Logf("%s %s (clients use %s): %s waited %v, errors: %q", n.Name, fault.name, used.Name, client.Name, pause.Round(time.Millisecond), failure)
				if fault.name == "killed" {
					errors[client] += len(failure)
					if n == used {
						waits[client] = append(waits[client], pause)
					}
				}
				if len(slices.DeleteFunc(slices.Clone(failure), timedOut.MatchString)) > fault.errors {
					t.Errorf("%s saw %d errors when %s was %s: %q", client.Name, len(failure), n.Name, fault.name, failure)
				} else if len(failure) > fault.errors {
					need.TooSlow(t, "%s ran into its time limit when %s was %s: %q", client.Name, n.Name, fault.name, failure)
				}
			}
			if fault.name == "paused" {
				n.Resume()
			}
			if err := c.Start(); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, client := range clients {
		surplus := client.Surplus()
		if surplus < 0 {
			t.Errorf("%s has lost %d increments", client.Name, -surplus)
		}
		ok, _, _ := client.State()
		t.Logf("%s: %d commands, %d counted twice or without a reply; %d errors in %d kills; waits when its own node was killed: %v",
			client.Name, ok, surplus, errors[client], kills*len(c.Nodes), waits[client])
	}
}
