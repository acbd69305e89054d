package migrate

import (
	"crypto/sha1"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/internal/keytext"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// What is written after the last comparison reaches the cluster too, also if its agent dies. A write during the hold waits.
func TestMigrateSecondCopy(t *testing.T) {
	s := newProxiedStage(t, suite.Start)
	doomed := s.agent(1)
	c, held := s.dial(doomed), s.dial(s.agent(2))
	c.says("MSET n 1 out x", "OK", "SET touched x EX 1000", "OK", "SET moved x", "OK", "SET brief x PX 1", "OK")
	s.migrate("start").succeeds()
	s.dial(s.cluster.Nodes[0]).says("MGET n out", "[1 x]")

	switching, release := s.stall(beforeHold, "switch", "--hold", "1m")
	c.says("INCR n", "2", "DEL out", "1", "PERSIST touched", "1", "MOVE moved 3", "1")
	doomed.Kill()
	held.says("GET n", "2")
	next := s.setTrap(inHold[1:])
	release()
	select {
	case <-next.sprung:
	case <-time.After(wait.Timeout):
		t.Fatal("the hold copies nothing")
	}
	held.send("INCR n")
	time.Sleep(200 * time.Millisecond) // wall time: a pause that is too short only misses a write that must not arrive
	s.dial(s.redis).says("GET n", "2")
	close(next.release)
	switching.succeeds("Switched")
	held.gets("3")
	held.says("EXISTS out moved brief", "0", "TTL touched", "-1", "DBSIZE", "2", "SELECT 3", "OK", "GET moved", "x")
	s.dial(s.redis).says("GET n", "2")
}

// A source that evicts the changed set makes the switch give up, and an abort ends the hold of a dead command.
func TestMigrateLostChangedSet(t *testing.T) {
	s := newStage(t)
	c, old := s.dial(s.agent(1)), s.dial(s.redis)
	s.migrate("start").succeeds()
	switching, release := s.stall(beforeHold, "switch", "--hold", "1m")
	c.says("INCR lost", "1")
	old.says("DEL holdfast:move:marks", "1", "PING", "PONG")
	c.says("INCR marked", "1")
	release()
	switching.fails("gave up", "evicted")
	s.migrate("switch").fails("changed without an agent", keytext.Of("lost"))
	s.migrate("start").succeeds()

	switching, _ = s.stall(inHold, "switch", "--hold", "1m")
	switching.Process.Kill()
	c.send("INCR lost")
	s.migrate("abort").succeeds()
	c.gets("2")
	old.says("MGET lost marked", "[2 1]", "DBSIZE", "2")
}

func TestMigrateRefusalsAndAbort(t *testing.T) {
	s := newStage(t)
	old, node, a := s.dial(s.redis), s.dial(s.cluster.Nodes[0]), s.agent(1)
	c := s.dial(a)
	c.says("MSET k 1 other 1", "OK")
	s.migrate("switch").fails("no migration is under way")
	node.says("SET mine x", "OK")
	s.migrate("start").fails("needs an empty one")
	s.migrate("abort").succeeds()
	node.says("DEL mine", "1", "POLICY SET sess: TOUCH 5%", "OK")
	s.migrate("start").fails("key policies")
	node.says("POLICY DEL sess:", "1")

	s.migrate("start").succeeds("Copied 2 keys")
	old.says("INCR k", "2")
	s.migrate("switch").fails("changed without an agent", keytext.Of("k"))
	s.migrate("switch").fails("write to the source without an agent", "incr")
	c.says("FLUSHDB", "-ERR 'flushdb' is refused")

	backup := filepath.Join(t.TempDir(), "dump.rdb")
	s.holdfast("backup", backup, "--from", "redis://"+s.cluster.Nodes[0].Addr).succeeds()
	dump, _ := os.ReadFile(backup)
	said := fmt.Sprint(string(dump), a.Log(), suite.MustDo(t, a, "INFO"), suite.MustDo(t, s.cluster.Nodes[0], "MIGRATION", "GET"))
	for _, n := range s.cluster.Nodes {
		said += n.Log()
	}
	if strings.Contains(said, sourcePassword) {
		t.Error("the source's password has got out")
	}

	s.migrate("abort").succeeds("Deleted the cluster's copy: 2 keys.", "The source keeps its data")
	c.says("INCR k", "3")
	node.says("DBSIZE", "0")
	s.dial(s.redis).says("DBSIZE", "2")
	s.migrate("start").succeeds()
	s.migrate("switch", "--force", "--hold", "1m").succeeds("Ignored", "Switched")
	s.migrate("abort").fails("has switched")
	c.says("INCR k", "4")
	old.says("GET k", "3")
}

// Clients keep their state across the switch, or lose it safely.
func TestMigrateClients(t *testing.T) {
	s := newStage(t)
	s.dial(s.cluster.Nodes[0]).says("ACL SETUSER shop on >pw ~shop:* +@all", "OK")
	a := s.agent(1)
	c, old := s.dial(a), s.dial(s.redis)
	subscriber, popper, reader, watcher, modern, shop := s.dial(a), s.dial(a), s.dial(a), s.dial(a), s.dial(a), s.dial(a)

	shop.says("AUTH shop pw", "OK", "SET shop:k 1", "OK", "GET k", "-NOPERM", "WATCH k", "-NOPERM")
	modern.send("HELLO 3")
	modern.Receive()
	c.says("ZADD z 1.5 m", "1", "ZRANGE z 0 -1 WITHSCORES", "[m 1.5]", "BLPOP q 0.1", "<nil>", "XREAD BLOCK 60 STREAMS s $", "<nil>")
	modern.says("ZRANGE z 0 -1 WITHSCORES", "[[m 1.5]]")
	s.dial(a).says("CLIENT TRACKING ON", "-ERR CLIENT TRACKING is refused")
	c.says("MULTI", "OK", "GET k", "QUEUED", "ZCARD z", "QUEUED", "EXEC", "[<nil> 1]")
	if got, err := c.Pipeline([]string{"INCR", "n"}, []string{"SESSION", "COUNT", "u"}, []string{"INCR", "z"}, []string{"INCR", "n"}); err != nil || got[0] != int64(1) || got[3] != int64(2) {
		t.Fatalf("a pipeline with errors: %v, %v", got, err)
	}
	watcher.says("WATCH n", "OK")
	c.says("INCR n", "3")
	watcher.says("MULTI", "OK", "INCR n", "QUEUED", "EXEC", "<nil>", "WATCH n", "OK", "MULTI", "OK", "INCR n", "QUEUED", "EXEC", "[4]")
	subscriber.says("PSUBSCRIBE n*", "[psubscribe n* 1]")
	old.says("PUBLISH news 1", "1")
	c.says("PUBLISH news 2", "1", "XADD s 1-1 f v", "1-1")
	subscriber.gets("[pmessage n* news 1]")
	subscriber.gets("[pmessage n* news 2]")
	reader.says("XREAD BLOCK 0 STREAMS s 0", "[[s [[1-1 [f v]]]]]")

	const undeclared = "return(redis.call('INCR','hidden'))"
	hash := fmt.Sprintf("%x", sha1.Sum([]byte(undeclared)))
	c.says("SCRIPT LOAD "+undeclared, hash)
	s.migrate("start").succeeds()
	popper.send("BLPOP q 0")
	reader.send("XREAD BLOCK 0 STREAMS s $")
	switching, release := s.stall(beforeHold, "switch", "--hold", "1m")
	watcher.says("WATCH n", "OK")
	c.says("EVALSHA "+hash+" 0", "1")
	release()
	switching.succeeds("Switched")

	c.says("GET hidden", "1", "EVALSHA "+hash+" 0", "2", "RPUSH q x", "1", "XADD s 2-1 f w", "2-1", "PUBLISH news 3", "1")
	popper.gets("[q x]")
	reader.gets("[[s [[2-1 [f w]]]]]")
	subscriber.gets("[pmessage n* news 3]")
	watcher.says("MULTI", "OK", "INCR n", "QUEUED", "EXEC", "<nil>", "WATCH n", "OK", "MULTI", "OK", "INCR n", "QUEUED", "EXEC", "[5]")
	shop.says("GET shop:k", "1")
	suite.Agree(t, s.cluster)
}

// What an agent refuses until the switch works right after it, although the agent has not heard of the switch yet.
func TestRefusalsEndWithSwitch(t *testing.T) {
	s := newProxiedStage(t, startNode)
	c := s.dial(s.agent(1))
	s.migrate("start").succeeds()
	switching, release := s.stall(beforeHold, "switch", "--hold", "1m")
	c.says("SET k x", "OK") // the agent keeps this connection, and what it has seen of the gate
	release()
	switching.succeeds("Switched")
	c.says("FLUSHALL", "OK")
}
