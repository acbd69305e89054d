package migrate

import (
	"crypto/sha1"
	"fmt"
	"testing"
	"time"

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
