package migrate

import (
	"crypto/sha1"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/internal/keytext"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// inCopyBack stalls the way back before it writes a value that a test has set.
var inCopyBack = []string{"\r\nstale-probe\r\n"}

func (s *stage) switchOver() {
	s.Helper()
	s.migrate("start").succeeds("Copied")
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
}

func (s *stage) goBack(flags ...string) string {
	s.Helper()
	return s.migrate(append([]string{"back", "--hold", "1m"}, flags...)...).succeeds("Rolled back")
}

func hashOf(script string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(script))) }

// Clients keep their state on the way back, or lose it safely, and both sides are ready for another attempt.
func TestBackClients(t *testing.T) {
	s := newStage(t)
	a, old, node := s.agent(1), s.dial(s.redis), s.dial(s.cluster.Nodes[0])
	c, other := s.dial(a), s.dial(s.agent(2))
	c.says("MSET out x n 1", "OK", "SELECT 2", "OK", "SET emptied x", "OK", "SELECT 0", "OK")
	s.switchOver()

	subscriber, popper, reader, watcher, tracker := s.dial(a), s.dial(a), s.dial(a), s.dial(a), s.dial(a)
	const loaded, sent = "return(1)", "return(2)"
	c.says("DEL out", "1", "SET new x EX 1000", "OK", "SELECT 2", "OK", "DEL emptied", "1", "SELECT 3", "OK", "SET third x", "OK", "SELECT 0", "OK",
		"SCRIPT LOAD "+loaded, hashOf(loaded), "EVAL "+sent+" 0", "2", "XADD s 1-1 f v", "1-1")
	node.says("POLICY PRESET express", "OK", "PING", "PONG")
	subscriber.says("SUBSCRIBE news", "[subscribe news 1]")
	popper.send("BLPOP q 0")
	reader.send("XREAD BLOCK 0 STREAMS s 1-1")
	watcher.says("WATCH n", "OK")
	tracker.says("CLIENT TRACKING ON", "OK")

	s.migrate("back", "--hold", "1m").succeeds("Rolled back", `POLICY SET "sess:"`)
	other.says("INCR n", "2", "PUBLISH news 1", "1", "RPUSH q x", "1", "XADD s 2-1 f w", "2-1", "EVALSHA "+hashOf(loaded)+" 0", "1", "EVALSHA "+hashOf(sent)+" 0", "2")
	subscriber.gets("[message news 1]")
	popper.gets("[q x]")
	reader.gets("[[s [[2-1 [f w]]]]]")
	watcher.says("WATCH other", "OK", "MULTI", "OK", "INCR n", "QUEUED", "EXEC", "<nil>")
	tracker.gets("-") // it is disconnected
	old.says("MGET out new n", "[<nil> x 2]", "SELECT 2", "OK", "DBSIZE", "0", "SELECT 3", "OK", "GET third", "x")
	node.says("SET k x", "-this cluster a copy", "SESSION REVOKE USER ann", "-this cluster a copy", "POLICY PRESET express", "-this cluster a copy")
	s.migrate("status").succeeds("returned", "the source is authoritative")
	s.migrate("back").succeeds("already been rolled back")
	s.migrate("switch").fails("holdfast migrate start")

	c.says("DEL new", "1")
	s.dial(s.agent(3)).says("MGET new n", "[<nil> 2]")
	s.switchOver()
	c.says("MGET new n", "[<nil> 2]", "PUBLISH news 2", "1")
	subscriber.gets("[message news 2]")
	s.goBack()
	s.migrate("abort").succeeds("Deleted the cluster's copy", "The source keeps its data")
	old.says("SELECT 0", "OK", "KEYS holdfast*", "[]")
	c.says("INCR n", "3")
	suite.Agree(t, s.cluster)
}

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

// What changes just before the hold goes back too: the state of a consumer group, a long list, a script.
func TestBackLastChanges(t *testing.T) {
	s := newStage(t)
	c, old, node := s.dial(s.agent(1)), s.dial(s.redis), s.dial(s.cluster.Nodes[0])
	const library, script = "#!lua name=gone\nredis.register_function('f', function() end)", "return(1)"
	suite.MustDo(t, s.redis, "FUNCTION", "LOAD", library)
	suite.MustDo(t, s.redis, "EVAL", "for i = 1, 5000 do redis.call('RPUSH', 'long', i) end", "0")
	c.says("XADD s 1-1 f v", "1-1", "XGROUP CREATE s g 0", "OK", "SET sess:1 {} EX 86400", "OK")
	s.switchOver()
	node.says("FUNCTION DELETE gone", "OK", "POLICY SET sess: IDLE 60s", "OK", "PING", "PONG")
	s.migrate("back").fails(`POLICY DEL "sess:" idle`)
	node.says("POLICY DEL sess: idle", "1")

	back, release := s.stall([]string{"\r\nnotify-keyspace-events\r\n"}, "back", "--hold", "1m")
	c.says("XREADGROUP GROUP g c STREAMS s >", "[[s [[1-1 [f v]]]]]", "XACK s g 1-1", "1", "SCRIPT LOAD "+script, hashOf(script))
	copying := s.setTrap([]string{"\r\nRESTORE\r\n"}) // the last round before the hold
	release()
	select {
	case <-copying.sprung:
	case <-time.After(wait.Timeout):
		t.Fatal("the stream is not copied again")
	}
	c.says("LPOP long", "1")
	close(copying.release)
	back.succeeds("Rolled back", `libraries that the cluster lacks or has changed: "gone"`)
	old.says("XREADGROUP GROUP g c STREAMS s >", "<nil>", "LLEN long", "4999", "EVALSHA "+hashOf(script)+" 0", "1", "EXPIRE sess:1 1000 GT", "0")
	s.holdfast("import", "redis", s.clusterURL(), "--to", "redis://"+suite.StartRedis(t).Addr, "--allow-stale").succeeds("3 taken")
}

// A way back can be given up although the source is gone.
func TestBackWithoutSource(t *testing.T) {
	s := newStage(t)
	c := s.dial(s.agent(1))
	s.switchOver()
	c.says("SET k stale-probe", "OK")
	dying, _ := s.stall(inCopyBack, "back")
	dying.Process.Kill()
	s.redis.Kill()
	s.migrate("switch").fails("The rollback is canceled")
	s.migrate("status").succeeds("Phase:  switched", "not examined")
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
