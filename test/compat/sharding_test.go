//go:build long

package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// shards are two clusters behind twemproxy, each through an agent.
type shards struct {
	clusters [2]*harness.Cluster
	agents   [2]*harness.Node
	proxy    *harness.Node
}

// startShards runs twemproxy with the configuration in docs/operate/sizing.md.
func startShards(t *testing.T) (s shards) {
	program := filepath.Join(suite.Installed(t, "twemproxy"), "usr", "sbin", "nutcracker")
	for i := range s.clusters {
		s.clusters[i] = suite.Start(t)
		s.agents[i] = suite.StartAgent(t, s.clusters[i], 1)
	}
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "operate", "sizing.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, config, _ := strings.Cut(string(page), "```yaml\n")
	config, _, _ = strings.Cut(config, "```")
	base := s.clusters[0].Base // with the ports of agents 2 and 3 to spare
	addr, dir := fmt.Sprintf("127.0.0.1:%d", base+8), t.TempDir()
	config = strings.NewReplacer("127.0.0.1:6379", addr, "127.0.0.1:6381", s.agents[0].Addr, "127.0.0.1:6382", s.agents[1].Addr).Replace(config)
	file := filepath.Join(dir, "twemproxy.yml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	s.proxy = harness.NewProcess("twemproxy", addr, dir, program, "--conf-file", file, "--output", filepath.Join(dir, "log"),
		"--stats-addr", "127.0.0.1", "--stats-port", strconv.Itoa(base+7))
	t.Cleanup(func() { s.proxy.Kill() })
	if err := errors.Join(s.proxy.Start(), s.proxy.WaitServing(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return s
}

// keys returns n unused keys for each shard, found by writing through the proxy.
func (s shards) keys(t *testing.T, prefix string, n int) (keys [2][]string) {
	t.Helper()
	for i := 0; len(keys[0]) < n || len(keys[1]) < n; i++ {
		if i == 100*n {
			t.Fatalf("the proxy does not spread keys: %v", keys)
		}
		key := fmt.Sprintf("%s%d-key", prefix, i)
		suite.MustDo(t, s.proxy, "SET", key, "{}")
		for shard, agent := range s.agents {
			if suite.MustDo(t, agent, "DEL", key) == int64(1) && len(keys[shard]) < n {
				keys[shard] = append(keys[shard], key)
			}
		}
	}
	return keys
}

func wantPrinted(t *testing.T, n *harness.Node, want string, args ...string) {
	t.Helper()
	if got := fmt.Sprint(suite.MustDo(t, n, args...)); got != want {
		t.Errorf("%q at %s: %s, want %s", args, n, got, want)
	}
}

// Clients of the proxy keep their connections, see no error and count exactly while one node of each cluster is killed, for
// every node in turn: that includes the leaders and the nodes that the agents use.
func TestShardsOutliveNodes(t *testing.T) {
	s := startShards(t)
	keys := s.keys(t, "counter:", 4)
	var counters []*suite.Counter
	for _, key := range slices.Concat(keys[:]...) {
		conn := suite.DialNode(t, s.proxy)
		counters = append(counters, suite.Count(t, key, func(_ context.Context, key string) (int64, error) {
			reply, err := conn.Do("INCR", key)
			value, _ := reply.(int64)
			return value, err
		}))
	}
	suite.WaitAll(t, counters, 20)
	for i := range s.clusters[0].Nodes {
		if err := errors.Join(s.clusters[0].Nodes[i].Kill(), s.clusters[1].Nodes[i].Kill()); err != nil {
			t.Fatal(err)
		}
		suite.WaitAll(t, counters, 20)
		if err := errors.Join(s.clusters[0].Start(), s.clusters[1].Start()); err != nil {
			t.Fatal(err)
		}
		suite.WaitAll(t, counters, 20)
	}
	for _, c := range counters {
		c.Input.Close()
		<-c.Ended
		ok, _, failures := c.State()
		if len(failures) > 0 {
			t.Errorf("%s: %q", c.Name, failures)
		}
		wantPrinted(t, s.proxy, strconv.Itoa(ok), "GET", c.Name)
	}
	for i, c := range s.clusters {
		wantPrinted(t, s.agents[i], "4", "DBSIZE")
		suite.Agree(t, c)
	}
}

// What docs/operate/sizing.md says about commands and sessions across shards.
func TestAcrossShards(t *testing.T) {
	s := startShards(t)

	t.Run("multi-key commands", func(t *testing.T) {
		keys := s.keys(t, "multi:", 1)
		a, b := keys[0][0], keys[1][0]
		wantPrinted(t, s.proxy, "OK", "MSET", a, "1", b, "2")
		wantPrinted(t, s.proxy, "[1 2]", "MGET", a, b)
		wantPrinted(t, s.proxy, "2", "DEL", a, b)

		suite.MustDo(t, s.agents[1], "SET", "ballast", "x")
		suite.MustDo(t, s.agents[1], "CONFIG", "SET", "maxmemory", "1")
		if reply, err := s.proxy.Do("MSET", a, "1", b, "2"); err == nil {
			t.Errorf("MSET with a full shard: %v", reply)
		}
		wantPrinted(t, s.proxy, "[1 <nil>]", "MGET", a, b) // not atomic
		suite.MustDo(t, s.agents[1], "CONFIG", "SET", "maxmemory", "0")
		suite.MustDo(t, s.proxy, "DEL", a)

		for i, key := range []string{a, b, "{" + a + "}tagged"} {
			suite.MustDo(t, s.proxy, "SADD", key, strconv.Itoa(i))
		}
		wantPrinted(t, s.proxy, "[0]", "SUNION", a, b) // wrong, without an error
		wantPrinted(t, s.proxy, "1", "EVAL", "return redis.call('EXISTS', KEYS[1], KEYS[2])", "2", a, b)
		wantPrinted(t, s.proxy, "[0 2]", "SUNION", a, "{"+a+"}tagged")
	})

	t.Run("refused commands", func(t *testing.T) {
		for _, command := range []string{
			"MULTI", "WATCH k", "PUBLISH c m", "SUBSCRIBE c", "BLPOP k 1", "XADD k * f v", "SCAN 0", "SELECT 1", "HELLO 3", "CLIENT SETNAME n",
			"SESSION COUNT 4711", "POLICY LIST",
		} {
			if reply, err := s.proxy.Do(strings.Fields(command)...); !errors.Is(err, io.EOF) {
				t.Errorf("%s: %v, %v; want a closed connection", command, reply, err)
			}
		}
	})

	t.Run("connect-redis", func(t *testing.T) {
		need.NodeModules(t, suite.ClientsDir())
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		node := exec.CommandContext(ctx, "node", "--input-type=module", "--eval", `
			import { RedisStore } from 'connect-redis'
			import { createClient } from 'redis'
			const client = await createClient({ url: process.argv[1], RESP: 2, disableClientInfo: true }).connect()
			const store = new RedisStore({ client })
			await store.set('id', { user: 'ada' })
			await store.touch('id', {})
			const { user } = await store.get('id')
			await store.destroy('id')
			console.log(user, String(await store.get('id')))
			client.destroy()`, "redis://"+s.proxy.Addr)
		node.Dir = suite.ClientsDir()
		if out, err := node.CombinedOutput(); err != nil || string(out) != "ada null\n" {
			t.Errorf("%v\n%s", err, out)
		}
	})

	t.Run("messages stay in their cluster", func(t *testing.T) {
		suite.Do(t, suite.DialNode(t, s.agents[0]), "SUBSCRIBE", "news")
		wait.For(t, func() error { return hasCount(s.agents[0], 1, "PUBLISH", "news", "m") })
		wantPrinted(t, s.agents[1], "0", "PUBLISH", "news", "m")
	})

	t.Run("sessions", func(t *testing.T) {
		const login = `{"cookie":{},"passport":{"user":"4711"}}`
		keys := s.keys(t, "sess:", 3)
		for _, agent := range s.agents {
			suite.MustDo(t, agent, "POLICY", "PRESET", "express")
			suite.MustDo(t, agent, "POLICY", "SET", "sess:", "CAP", "2")
			wait.For(t, func() error { return hasCount(agent, 0, "SESSION", "COUNT", "4711") })
		}
		for _, key := range slices.Concat(keys[:]...) {
			suite.MustDo(t, s.proxy, "SET", key, login, "EX", "3600")
		}
		left := func(want int) {
			t.Helper()
			values := suite.MustDo(t, s.proxy, append([]string{"MGET"}, slices.Concat(keys[:]...)...)...)
			if got := strings.Count(fmt.Sprint(values), login); got != want {
				t.Errorf("%d sessions are left, want %d", got, want)
			}
		}
		for _, agent := range s.agents {
			wait.For(t, func() error { return hasCount(agent, 2, "SESSION", "COUNT", "4711") })
		}
		left(4) // the cap holds for each cluster
		wantPrinted(t, s.agents[0], "2", "SESSION", "REVOKE", "USER", "4711")
		left(2)
		wantPrinted(t, s.agents[1], "2", "SESSION", "REVOKE", "USER", "4711")
		for _, key := range slices.Concat(keys[:]...) { // the fence concerns one key, so it holds
			wantPrinted(t, s.proxy, "OK", "SET", key, login, "EX", "3600")
		}
		left(0)
	})
}

func hasCount(n *harness.Node, want int64, args ...string) error {
	if got, err := n.Do(args...); got != want {
		return fmt.Errorf("%q at %s: %v, %v; want %d", args, n, got, err, want)
	}
	return nil
}
