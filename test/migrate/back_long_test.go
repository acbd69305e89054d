//go:build long

package migrate

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/internal/keytext"
	"holdfast/test/internal/suite"
)

func TestBackRefusals(t *testing.T) {
	s := newProxiedStage(t, suite.Start)
	c, old := s.dial(s.agent(1)), s.dial(s.redis)
	direct := fmt.Sprintf("redis://:%s@%s", sourcePassword, s.redis.Addr)
	c.says("MSET k 1 out x", "OK")
	s.migrate("back").fails("no record of a switch")
	s.migrate("start").succeeds()
	c.says("DEL out", "1")
	s.migrate("back").fails("holdfast migrate abort")
	s.holdfast("import", "redis", s.clusterURL(), "--to", direct).fails("stale copy", "holdfast migrate abort", "--allow-stale")
	s.holdfast("import", "redis", direct, "--to", s.clusterURL()).fails("the target is a copy")
	s.holdfast("import", "redis", s.clusterURL(), "--to", direct, "--verify").fails("only at the source")
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	s.migrate("status").succeeds("No write to the old Redis")

	c.says("INCR k", "2")
	s.holdfast("import", "redis", direct, "--to", s.clusterURL(), "--mirror").fails("out of date", "--allow-stale")
	old.says("SAVE", "OK")
	s.holdfast("import", "rdb", filepath.Join(s.redis.Dir, "dump.rdb"), "--to", s.clusterURL(), "--replace").fails("out of date")
	s.holdfast("import", "rdb", filepath.Join(s.redis.Dir, "dump.rdb"), "--to", s.clusterURL(), "--allow-stale").succeeds("0 taken")

	old.says("SELECT 5", "OK", "SET neighbour x", "OK")
	s.migrate("status").fails("since the switch", "1 SET", "(set)")
	old.says("PING", "PONG")
	s.migrate("back").fails("1 SET", "--discard")
	node := s.dial(s.cluster.Nodes[1])
	node.says("GET k", "2")
	s.migrate("back", "--discard").fails("without an agent", "--force")
	node.says("PING", "PONG")
	s.goBack("--discard")
	old.says("GET neighbour", "x", "DEL neighbour", "1", "SELECT 0", "OK", "MGET k out", "[2 <nil>]")

	s.switchOver()
	c.says("FLUSHALL", "OK")
	s.migrate("back").fails("the cluster has no keys", "--discard")
	c.says("SET k 3", "OK")
	old.says("DEL holdfast:move holdfast:move:notes", "2", "PING", "PONG") // as after the way back of 0.1.0
	s.migrate("back").fails("not known to have been moved", "--discard")
	old.says("GET k", "2")
}

// A way back that was superseded writes nothing when it goes on, and one that dies in its hold holds nobody.
func TestBackStalled(t *testing.T) {
	s := newStage(t)
	c, old := s.dial(s.agent(1)), s.dial(s.redis)
	s.switchOver()
	c.says("SET k stale-probe", "OK")

	node := s.cluster.Nodes[0]
	words := strings.Fields(fmt.Sprint(suite.MustDo(t, node, "MIGRATION", "GET")))
	suite.MustDo(t, node, "MIGRATION", "SET", words[0], fmt.Sprintf("dead holding-back %s %d", strings.Join(words[2:], " "), time.Second))
	c.says("INCR n", "1")
	s.dial(s.cluster.Nodes[0]).says("GET n", "1", "PING", "PONG")
	s.migrate("switch").succeeds("already switched")

	slow, release := s.stall(inCopyBack, "back", "--hold", "1m")
	s.goBack()
	c.says("SET k newer", "OK")
	release()
	slow.fails("taken over")
	old.says("MGET k n", "[newer 1]")
}

// A source that falls back to a dump from before the end of the way back serves nobody, and the cluster still has every key.
func TestBackSourceFallsBehind(t *testing.T) {
	for _, savedAfter := range []string{"start", "switch"} {
		t.Run(savedAfter, func(t *testing.T) {
			s := newPlainStage(t)
			c := s.dial(s.agent(1))
			c.says("SET out x", "OK")
			for _, step := range [][]string{{"start"}, {"switch", "--hold", "1m"}} {
				s.migrate(step...).succeeds()
				if step[0] == savedAfter {
					suite.MustDo(t, s.redis, "SAVE")
				}
			}
			c.says("DEL out", "1", "SET new x", "OK")
			s.goBack()
			s.restart(s.redis)
			c.says("GET out", "-has lost what holdfast migrate back has copied")
			for _, name := range []string{"status", "abort", "start"} {
				s.migrate(name).fails("run that again")
			}
			s.goBack()
			c.says("MGET out new", "[<nil> x]")
		})
	}
}

// The copy survives a source that has lost its data, until the operator has decided.
func TestLostSource(t *testing.T) {
	s := newPlainStage(t)
	c, node := s.dial(s.agent(1)), s.dial(s.cluster.Nodes[0])
	refusals := func(texts ...string) {
		t.Helper()
		for _, name := range []string{"status", "check", "switch", "start", "abort"} {
			s.migrate(name).fails(append(texts, "--discard")...)
		}
	}
	c.says("MSET a x out x", "OK")
	s.migrate("start").succeeds()
	c.says("DEL out", "1")
	suite.MustDo(t, s.redis, "SAVE")
	s.restart(s.redis)
	s.migrate("status").succeeds("no loss of data")

	c.soon("SET b x", "OK")
	s.migrate("start").succeeds()
	s.restart(s.redis)
	refusals("restarted or failed over", "1 key, which this would delete: "+keytext.Of("b"))

	os.Remove(filepath.Join(s.redis.Dir, "dump.rdb"))
	s.restart(s.redis)
	c.soon("SET new x", "OK")
	refusals("lost its data", "2 keys")
	s.holdfast("migrate", "abort", "--to", s.clusterURL()).fails("may be the only copy")
	node.says("DBSIZE", "2")

	s.holdfast("import", "redis", s.clusterURL(), "--to", s.from[0], "--allow-stale").succeeds("2 taken")
	s.migrate("switch").fails("lost its data", "holdfast migrate start")
	s.migrate("start").succeeds("Copied 3 keys")
	s.restart(s.redis)
	s.migrate("start", "--discard").succeeds("Copied 0 keys")
	node.says("DBSIZE", "0")
}

// The gate is in database 0, so the flush of another one shows only in its size.
func TestFlushedDatabase(t *testing.T) {
	s := newPlainStage(t)
	old := s.dial(s.redis)
	old.says("SELECT 3", "OK", "MSET a x b x c x", "OK")
	s.migrate("start").succeeds()
	old.says("FLUSHDB", "OK", "SET new x", "OK", "PING", "PONG")
	for _, name := range []string{"switch", "start", "abort"} {
		s.migrate(name).fails("in database 3", "3 keys", "--discard")
	}
}

// The replica that takes over after the switch has counted the writes before it.
func TestFailoverAfterSwitch(t *testing.T) {
	s := newPlainStage(t, "--repl-diskless-sync-delay", "0")
	host, port, _ := net.SplitHostPort(s.redis.Addr)
	replica := suite.StartRedis(t, "--replicaof", host, port)
	old := s.dial(s.redis)
	old.says("SET k x", "OK", "PING", "PONG")
	s.dial(replica).soon("GET k", "x")
	s.switchOver()
	s.dial(replica).soon("GET holdfast:move:notes", fmt.Sprint(suite.MustDo(t, s.redis, "GET", "holdfast:move:notes")))
	s.dial(replica).says("REPLICAOF NO ONE", "OK")
	s.from = []string{"redis://" + replica.Addr}
	s.migrate("status").succeeds("No write to the old Redis")
}

// Neither way fills a source at the cost of the application in another database.
func TestNeighbourKeepsItsKeys(t *testing.T) {
	s := newProxiedStage(t, startNode, "--maxmemory", "16mb", "--maxmemory-policy", "volatile-lru")
	whole, neighbour := s.from[0], s.dial(s.redis)
	s.from = []string{whole + "/0"}
	a := s.agent(1)
	s.fill(s.redis, 0, "sess:", 100, 10)
	s.fill(s.redis, 1, "other:", 10, 500_000)
	neighbour.says("SELECT 1", "OK")
	s.switchOver()

	s.fill(a, 0, "large:", 12_000, 1000) // they would fit if the neighbour's keys were as small as ours
	s.migrate("back").fails("OBSTACLE  memory", "the source's maxmemory is 16 MiB", "--force")
	s.holdfast("import", "redis", s.clusterURL(), "--to", s.from[0], "--mirror").fails("OBSTACLE  memory")
	neighbour.says("DBSIZE", "10")

	suite.MustDo(t, a, "EVAL", "for i = 1, 12000 do redis.call('DEL', 'large:' .. i) end", "0")
	s.dial(a).says("SET k stale-probe", "OK")
	back, release := s.stall(inCopyBack, "back", "--hold", "1m")
	s.fill(a, 0, "large:", 12_000, 1000)
	release()
	back.fails("nearly full")
	neighbour.says("DBSIZE", "10")
	s.migrate("status").succeeds("Phase:  switched")
}

func TestChangedSetSparesNeighbour(t *testing.T) {
	s := newSmallStage(t)
	s.from[0] += "/0"
	s.fill(s.redis, 0, "sess:", 10, 1)
	s.fill(s.redis, 1, "other:", 1, 1)
	s.dial(s.redis).says("CONFIG SET maxmemory 100000", "OK")
	s.migrate("start").fails("OBSTACLE  memory", "applications in its other databases")
	s.migrate("start", "--force").succeeds("Copied 10 keys")
	s.migrate("start").succeeds("--follow", "Copied 10 keys")
}
