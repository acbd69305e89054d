//go:build long

package migrate

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// One shard has the gate's slot, and the others redirect.
func TestMigrateRefusesClusterMode(t *testing.T) {
	s := &stage{T: t, cluster: suite.Start(t)}
	for _, shard := range suite.StartRedisCluster(t) {
		s.from = []string{"redis://" + shard.Addr}
		s.migrate("start").fails("Cluster mode", "holdfast import redis", "--cluster-mode emulated")
	}
	s.migrate("status").succeeds("Phase:  none")
	s.dial(s.agent(1)).says("SET k 1", "-Cluster mode")
}

// An emulated Redis Cluster is one server with all its databases, as the target and as the source of the way back.
func TestMigrateIntoEmulatedCluster(t *testing.T) {
	s := &stage{T: t, redis: suite.StartRedis(t), cluster: suite.Start(t, "--cluster-mode", "emulated")}
	s.from = []string{"redis://" + s.redis.Addr}
	s.awaitVersion()
	c := s.dial(s.agent(1))
	c.says("MSET a 0 b 0", "OK", "SELECT 3", "OK", "MSET a 3 b 3", "OK")
	s.switchOver()
	c.says("SELECT 0", "OK", "MGET a b", "[0 0]", "SELECT 3", "OK", "MGET a b", "[3 3]", "SET a new", "OK")
	s.goBack()
	s.dial(s.redis).says("MGET a b", "[0 0]", "SELECT 3", "OK", "MGET a b", "[new 3]")

	other := suite.Start(t, "--cluster-mode", "emulated")
	s.holdfast("import", "redis", s.from[0], "--to", "redis://"+other.Nodes[1].Addr).succeeds("4 taken")
	s.dial(other.Nodes[2]).says("MGET a b", "[0 0]", "SELECT 3", "OK", "MGET a b", "[new 3]")
}

// With --declared-keys, the hold copies the keys of a script, and no others.
func TestMigrateDeclaredKeys(t *testing.T) {
	s := newStage(t)
	c := s.dial(s.agent(1))
	s.migrate("start").succeeds()
	switching, release := s.stall(beforeHold, "switch", "--hold", "1m", "--declared-keys")
	c.says("EVAL return(redis.call('INCR',KEYS[1])+redis.call('INCR','undeclared')) 1 declared", "2")
	release()
	switching.succeeds("Switched")
	c.says("MGET declared undeclared", "[1 <nil>]")
}

func TestMigrateRate(t *testing.T) {
	s := newStage(t)
	old := s.dial(s.redis)
	for i := range 60 {
		old.says("SET "+strconv.Itoa(i)+" x", "OK")
	}
	s.migrate("start", "--rate=-1").fails("want keys per second")
	begun := time.Now()
	s.migrate("start", "--rate", "10").succeeds("Copied 60 keys")
	if took := time.Since(begun); took < 5*time.Second {
		t.Errorf("60 keys at 10 per second took %v", took)
	}
}

// A subscriber gets the source's keyspace events and then the cluster's, but none about the copy.
func TestMigrateHidesEventsOfCopy(t *testing.T) {
	s := newStage(t, "--notify-keyspace-events", "KA")
	const channel = "__keyspace@0__:k"
	a, atNode := s.agent(1), s.dial(s.cluster.Nodes[0])
	c, subscriber := s.dial(a), s.dial(a)
	atNode.says("CONFIG SET notify-keyspace-events KA", "OK", "SUBSCRIBE "+channel, "[subscribe "+channel+" 1]")
	subscriber.says("SUBSCRIBE "+channel, "[subscribe "+channel+" 1]")
	c.says("APPEND k x", "1")
	subscriber.gets("[message " + channel + " append]")
	s.migrate("start").succeeds()
	if event, err := atNode.Receive(); err != nil {
		t.Fatalf("the copy makes no event: %v, %v", event, err)
	}
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	c.says("EXPIRE k 1000", "1")
	subscriber.gets("[message " + channel + " expire]")
}

// The cluster hears of what an agent denies before the switch, once for each command.
func TestMigrateReportsDenials(t *testing.T) {
	s := newStage(t)
	node, a := s.dial(s.cluster.Nodes[0]), s.agent(1)
	node.says("ACL SETUSER shop on >pw ~* +@all -keys", "OK")
	shop := s.dial(a)
	shop.says("AUTH shop pw", "OK")
	if _, err := shop.Pipeline([]string{"GET", "k"}, []string{"KEYS", "*"}); err != nil {
		t.Fatal(err)
	}
	log, err := s.dial(a).Do("ACL", "LOG")
	if !strings.Contains(fmt.Sprint(log), "count 1 reason command context toplevel object keys") {
		t.Errorf("ACL LOG: got %v, %v", log, err)
	}
}

// A client that has logged in loses what its user loses, although no node sees its commands.
func TestMigrateRevokedRights(t *testing.T) {
	s := newStage(t)
	node, a := s.dial(s.cluster.Nodes[0]), s.agent(1)
	node.says("ACL SETUSER shop on >pw ~shop:* &shop:* +@all", "OK")
	shop := s.dial(a)
	shop.says("AUTH shop pw", "OK", "SET shop:k 1", "OK", "PUBLISH news x", "-NOPERM")
	node.says("ACL SETUSER shop -set", "OK")
	wait.For(t, func() error {
		shop.send("SET shop:k 1")
		if _, err := shop.Receive(); !strings.Contains(fmt.Sprint(err), "NOPERM") {
			return fmt.Errorf("SET answers with %v", err)
		}
		return nil
	})
	shop.says("GET shop:k", "1")
	node.says("ACL DELUSER shop", "1")
	wait.For(t, func() error {
		shop.send("GET shop:k")
		if _, err := shop.Receive(); err == nil {
			return errors.New("a deleted user can read")
		}
		return nil
	})
	node.says("ACL SETUSER shop on >pw ~shop:* +@all", "OK")
	s.dial(a).says("AUTH shop pw", "OK", "GET shop:k", "1")
}

// The source would neither filter a confined user's SCAN nor apply its rules for databases.
func TestMigrateConfinedUser(t *testing.T) {
	s := newStage(t)
	s.awaitVersion()
	s.dial(s.cluster.Nodes[0]).says("ACL SETUSER shop on >pw ~shop:* +@all -scan db=0 (+scan|confined)", "OK")
	s.dial(s.redis).says("SET other 1", "OK")
	a := s.agent(1)
	s.dial(a).says("AUTH shop pw", "OK", "SCAN 0", "-NOPERM", "KEYS *", "-NOPERM", "MULTI", "OK", "SCAN 0", "QUEUED", "EXEC", "-NOPERM")
	s.dial(a).says("SELECT 1", "OK", "AUTH shop pw", "OK", "SET shop:k 1", "-NOPERM")
}

// An agent without a password of its own learns of the migration as one of its clients.
func TestMigrateAgentWithoutLogin(t *testing.T) {
	s := newStage(t)
	s.dial(s.cluster.Nodes[0]).says("ACL SETUSER shop on >pw ~* +get +incr", "OK")
	c := s.dial(s.agent(1, "--user", "nobody", "--password", "wrong"))
	c.says("AUTH shop pw", "OK", "INCR n", "1")
	s.migrate("start").succeeds()
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	c.says("INCR n", "2")
	s.dial(s.redis).says("GET n", "1")
}

// A switch from a Redis that the agents do not use would log everybody out.
func TestMigrateWrongSource(t *testing.T) {
	s := newStage(t)
	c, right := s.dial(s.agent(1)), s.from
	c.says("SET k 1", "OK")
	s.from = []string{"redis://" + suite.StartRedis(t).Addr}
	s.migrate("start").succeeds("Copied 0 keys")
	s.migrate("switch", "--hold", "1m").fails("relay to an address other than", "holdfast-agent@")
	s.migrate("abort").succeeds()
	s.from = right
	s.migrate("start").succeeds()
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	c.says("GET k", "1")
}

// A rolling deployment stops at the first agent that cannot serve, and one that can no longer serve says so.
func TestMigrateReadiness(t *testing.T) {
	s := newStage(t)
	old := s.dial(s.redis)
	s.from = []string{"redis://app:pw@" + s.redis.Addr}
	a, answers := s.readiness(s.firstAgent)
	s.dial(a).says("GET k", "-refuses the user or password")
	answers("refuses the user or password")
	old.says("ACL SETUSER app on >pw ~app:* +@all", "OK")
	answers("NOPERM")
	old.says("ACL SETUSER app ~*", "OK")
	answers("ok")
	old.says("REPLICAOF 127.0.0.1 "+suite.UnusedPort(t), "OK")
	answers("is a replica, and its master")
	old.says("REPLICAOF NO ONE", "OK")
	answers("ok")

	s.migrate("start").succeeds()
	_, outsider := s.readiness(func(flags ...string) *harness.Node { return suite.StartAgent(t, s.cluster, 2, flags...) })
	outsider("lacks --migrate-from")
	s.redis.Kill()
	answers("cannot serve from the source")
}

// An agent that keeps --migrate-from after the switch never serves from the source.
func TestMigrateForgottenFlag(t *testing.T) {
	s := newStage(t)
	s.dial(s.redis).says("SET k old", "OK", "PING", "PONG")
	s.migrate("start").succeeds()
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	s.dial(s.agent(1)).says("SET k new", "OK")

	restored := &stage{T: t, cluster: suite.Start(t), from: s.from} // a backup has no record of the migration
	restored.dial(restored.agent(1)).says("GET k", "-out of date")

	s.dial(s.redis).says("DEL holdfast:move", "1")
	s.dial(s.agent(2)).says("GET k", "new")
	s.redis.Kill()
	s.dial(s.agent(3)).says("GET k", "new", "SUBSCRIBE c", "[subscribe c 1]")
}

// An agent of a release without migrations would serve from the cluster's copy, so it blocks each step and is refused.
func TestMigrateRefusesOldAgent(t *testing.T) {
	release := suite.Release(t, harness.Format2Release)
	s := newStage(t)
	s.dial(s.agent(1)).says("MSET k 1 other 1", "OK")
	outdated, err := s.cluster.StartAgentOf(release, 2)
	if err != nil {
		t.Fatal(err)
	}
	defer outdated.Kill()
	s.dial(outdated).says("GET k", "<nil>")
	s.migrate("start").fails("too old", "holdfast-agent@")
	outdated.Kill()
	s.migrate("start").succeeds("Copied 2 keys")
	outdated.Start()
	wait.For(t, func() error {
		if _, err := outdated.Do("GET", "k"); !strings.Contains(fmt.Sprint(err), "takes no part") {
			return fmt.Errorf("the old agent answers with %v", err)
		}
		return nil
	})
	s.migrate("status").succeeds("copied", "too old")
	s.migrate("switch").fails("too old")
}
