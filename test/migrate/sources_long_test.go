//go:build long

package migrate

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/internal/keytext"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// useServer makes suite.StartRedis start another server that scripts/deps has installed.
func useServer(t *testing.T, name string) {
	installed, _ := filepath.Glob(filepath.Join(suite.Installed(t, name), "bin", "*-server"))
	dir := t.TempDir()
	if err := os.Symlink(installed[0], filepath.Join(dir, "redis-server")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
}

func TestOtherServers(t *testing.T) {
	for _, name := range []string{"redis-6.2", "redis-8", "valkey-9"} {
		t.Run(name, func(t *testing.T) {
			useServer(t, name)
			t.Run("full", checkFullSource)
			t.Run("there and back", func(t *testing.T) {
				s := newPlainStage(t)
				load := startWorkload(s, need.Seed(t), true, s.agent(1), s.agent(2))
				for range 2 {
					load.progress(t)
					s.switchOver()
					load.progress(t)
					s.migrate("status").succeeds("No write to the old Redis")
					s.goBack()
				}
				load.pause(func() {
					load.audit()
					if _, uncertain := load.totals(); uncertain > 0 {
						t.Errorf("%d commands have failed", uncertain)
					}
				})
			})
		})
	}
}

// Of the types of Redis 8.8, arrays and streams with idempotent producers are refused before anything is written, and entries that XNACK has released are no difference.
func TestRedis8Types(t *testing.T) {
	useServer(t, "redis-8")
	s := newPlainStage(t)
	old := s.dial(s.redis)
	old.says("XADD s 1-1 f v", "1-1", "XGROUP CREATE s g 0", "OK", "XREADGROUP GROUP g c STREAMS s >", "[[s [[1-1 [f v]]]]]", "XNACK s g FAIL IDS 1 1-1", "1",
		"ARSET array 0 x", "1")
	s.migrate("check").fails("OBSTACLE  types", keytext.Of("array"))
	s.holdfast("import", "redis", s.from[0], "--to", s.clusterURL()).fails("nothing was written", "--skip-unknown")
	old.says("DEL array", "1")
	suite.MustDo(t, s.redis, "XADD", "jobs", "IDMP", "producer", "1", "*", "f", "v")
	s.migrate("check").fails("OBSTACLE  types", "XADD IDMP")
	s.holdfast("import", "redis", s.from[0], "--to", s.clusterURL()).fails("nothing was written", "XADD IDMP")
	old.says("XCFGSET jobs IDMP-DURATION 1", "OK")
	s.switchOver()
}

// Valkey shows the text of a script that no agent has seen.
func TestValkeyScripts(t *testing.T) {
	useServer(t, "valkey-9")
	s := newPlainStage(t)
	const script = "return(1)"
	c := s.dial(s.agent(1))
	s.dial(s.redis).says("SCRIPT LOAD "+script, hashOf(script))
	s.migrate("start").succeeds()
	c.says("EVALSHA "+hashOf(script)+" 0", "1")
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	c.says("EVALSHA "+hashOf(script)+" 0", "1")
}

// Agents and the command follow the Sentinels to a new master, although the old one stays down.
func TestSentinelSource(t *testing.T) {
	s := newPlainStage(t, "--repl-diskless-sync-delay", "0")
	host, port, _ := net.SplitHostPort(s.redis.Addr)
	replica := suite.StartRedis(t, "--replicaof", host, port)
	wait.For(t, func() error {
		if info, _ := replica.Info("replication"); info["master_link_status"] != "up" {
			return fmt.Errorf("the replica says %v", info)
		}
		return nil
	})
	sentinel := startSentinel(t, s.redis, "of-sentinel")
	wait.For(t, func() error {
		if replicas, _ := sentinel.Do("SENTINEL", "REPLICAS", "app"); !strings.Contains(fmt.Sprint(replicas), "master-link-status ok") {
			return fmt.Errorf("the Sentinel knows %v", replicas)
		}
		return nil
	})
	s.migrate("check").succeeds("Sentinels watch the source")

	sentinels := fmt.Sprintf("redis+sentinel://127.0.0.1:1,%s/", sentinel.Addr)
	s.from = []string{sentinels + "other?sentinel_password=of-sentinel"}
	s.migrate("check").fails("no master called other")
	s.from = []string{sentinels + "app?sentinel_password=of-sentinel"}
	c, subscriber := s.dial(s.agent(1)), s.dial(s.agent(2))
	c.says("MSET n 1 out x", "OK")
	s.migrate("start").succeeds("Copied 2 keys")
	c.says("DEL out", "1")
	s.dial(s.redis).soon("SET replicated x", "OK")
	s.dial(replica).soon("GET replicated", "x")
	s.redis.Kill()
	c.soon("GET n", "1")
	c.says("INCR n", "2")
	s.dial(replica).says("GET n", "2")
	s.migrate("switch", "--hold", "1m", "--force").succeeds(keytext.Of("replicated"), "Switched")
	c.says("INCR n", "3", "EXISTS out", "0")
	subscriber.says("SUBSCRIBE news", "[subscribe news 1]")
	s.goBack()
	s.dial(replica).says("GET n", "3", "PUBLISH news x", "1")
}

// The way back does not hand an agent over to a source that it cannot use.
func TestBackWithLockedOutAgent(t *testing.T) {
	s := newPlainStage(t)
	old := s.dial(s.redis)
	old.says("ACL SETUSER app on >pw ~* +@all", "OK")
	c := s.dial(suite.StartAgent(t, s.cluster, 1, "--migrate-from", "redis://app:pw@"+s.redis.Addr))
	c.says("SET k 1", "OK")
	s.switchOver()
	c.says("INCR k", "2")
	old.says("ACL DELUSER app", "1")
	s.migrate("back").fails("do not reach this Redis", "holdfast-agent@")
	s.migrate("status").succeeds("switched", "No write to the old Redis")
	old.says("GET k", "1")
}

// A subscriber would miss every message at a source that denies its channel.
func TestBackWithDeniedChannel(t *testing.T) {
	s := newPlainStage(t)
	s.dial(s.redis).says("ACL SETUSER app on >pw ~* resetchannels &open +@all", "OK")
	s.from = []string{"redis://app:pw@" + s.redis.Addr}
	a, answers := s.readiness(s.firstAgent)
	denied, allowed := s.dial(a), s.dial(a)
	denied.says("SUBSCRIBE news", "-NOPERM")
	s.switchOver()
	denied.says("SUBSCRIBE news", "[subscribe news 1]")
	allowed.says("SUBSCRIBE open", "[subscribe open 1]")
	s.migrate("back", "--hold", "1m").fails("subscription", "holdfast-agent@")
	if !strings.Contains(a.Log(), "news") {
		t.Errorf("the agent's log does not name the channel:\n%s", a.Log())
	}

	s.goBack("--force")
	denied.gets("-") // it is disconnected
	answers("ok")
	s.dial(s.redis).says("PUBLISH open x", "1")
	allowed.gets("[message open x]")
}

// A switch that a large, busy key keeps from ending names the key.
func TestBusyLargeKey(t *testing.T) {
	s := newStage(t)
	suite.MustDo(t, s.redis, "EVAL", "for i = 1, 150000 do redis.call('ZADD', 'ranking', i, i) end", "0")
	c := s.dial(s.agent(1))
	s.migrate("start").succeeds()
	switching, release := s.stall(beforeHold, "switch", "--hold", "2s")
	c.says("ZINCRBY ranking 1 1", "2")
	s.setTrap([]string{"\r\nZSCAN\r\n"})
	release()
	switching.fails("gave up", keytext.Of("ranking")+" of length 150000")
}

// One application leaves a Redis that it shares, and comes back, while its neighbours go on.
func TestSharedSource(t *testing.T) {
	s := newPlainStage(t)
	neighbour, whole := s.dial(s.redis), s.from[0]
	s.from = []string{whole + "/4"}
	c := s.dial(s.agent(1))
	neighbour.says("SET order open", "OK")
	c.says("GET order", "-names only database 4", "PUBLISH c m", "0", "SELECT 4", "OK", "MSET k 1 out x", "OK", "WATCH k", "OK", "MULTI", "OK", "INCR k", "QUEUED", "EXEC", "[2]")
	s.migrate("start").succeeds("Only database 4 moves", "Copied 2 keys")
	neighbour.says("KEYS *", "[order]", "SET order paid", "OK")
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	neighbour.says("SET second x", "OK")
	s.migrate("status").succeeds("No write to the old Redis")
	s.holdfast("import", "redis", whole+"/0", "--to", s.clusterURL()+"/9").succeeds("2 taken")
	s.migrate("back").fails("2 keys in database 9")
	s.dial(s.cluster.Nodes[0]).says("SELECT 9", "OK", "FLUSHDB", "OK", "PING", "PONG")

	forgotten := s.dial(s.redis)
	forgotten.says("SELECT 4", "OK")
	wait.For(t, func() error { // idle times count in seconds
		forgotten.says("SET k 7", "OK", "PING", "PONG")
		if out := s.migrate("status").result(); !strings.Contains(out, "read or written 1 key: "+keytext.Of("k")) {
			return fmt.Errorf("status says %s", out)
		}
		return nil
	})
	c.says("DEL out", "1")
	s.holdfast("migrate", "back", "--from", whole, "--to", s.clusterURL(), "--force", "--discard").fails("name the same database")
	s.goBack("--discard")
	neighbour.says("MGET order second", "[paid x]", "SELECT 4", "OK", "MGET k out", "[2 <nil>]")
}

// Every import refuses before its first write, and names the setting. With that, the keys arrive and survive a restart.
func TestImportOfHighDatabases(t *testing.T) {
	dir := t.TempDir()
	s := newDirectStage(t, suite.Start, "--databases", "256", "--appendonly", "yes", "--dir", dir)
	s.dial(s.redis).says("SET k 0", "OK", "SELECT 28", "OK", "SET k 28", "OK", "SELECT 200", "OK", "SET k 200", "OK", "SAVE", "OK")
	sources := [][]string{{"redis", s.from[0]}, {"rdb", filepath.Join(dir, "appendonlydir")}, {"rdb", filepath.Join(dir, "dump.rdb")}}
	node, agent := s.dial(s.cluster.Nodes[0]), suite.StartAgent(t, s.cluster, 1)
	for _, source := range sources {
		s.holdfast("import", source[0], source[1], "--to", s.clusterURL()).fails("CONFIG SET databases 201", "nothing was written")
		node.says("DBSIZE", "0")
	}
	node.says("CONFIG SET databases 201", "OK")
	arrived := func(n *harness.Node) {
		t.Helper()
		s.dial(n).says("SELECT 200", "OK", "GET k", "200", "SELECT 28", "OK", "GET k", "28", "SELECT 201", "-DB index is out of range")
	}
	for _, source := range sources {
		node.says("FLUSHALL", "OK")
		s.holdfast("import", source[0], source[1], "--to", "redis://"+agent.Addr).succeeds("3 taken")
		arrived(agent)
	}
	node.says("SAVE", "OK") // the others replay their logs
	for _, n := range s.cluster.Nodes {
		n.Kill()
	}
	if err := s.cluster.Start(); err != nil {
		t.Fatal(err)
	}
	for _, n := range s.cluster.Nodes {
		arrived(n)
	}
	suite.Agree(t, s.cluster)
	if info, _ := s.cluster.Nodes[1].Info("keyspace"); info["db200"] == "" {
		t.Errorf("INFO keyspace: %v", info)
	}
}
