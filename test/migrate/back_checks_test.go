package migrate

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/internal/keytext"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// fill writes keys with a TTL, whose names are a prefix and a number.
func (s *stage) fill(n *harness.Node, db int, prefix string, keys, bytes int) {
	const script = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, string.rep('x', ARGV[3]), 'EX', 100000) end"
	c := suite.DialNode(s.T, n)
	suite.Do(s.T, c, "SELECT", fmt.Sprint(db))
	suite.Do(s.T, c, "EVAL", script, "0", prefix, fmt.Sprint(keys), fmt.Sprint(bytes))
	suite.Do(s.T, c, "PING") // or it would count as a writer without an agent
}

// The way back finds what the way in would, before it overwrites a key.
func TestBackInspectsSource(t *testing.T) {
	s := newSmallStage(t, "--databases", "4")
	old := s.dial(s.redis)
	old.says("ACL SETUSER app on >pw ~* +@all", "OK")
	s.from = []string{"redis://app:pw@" + s.redis.Addr}
	c := s.dial(s.agent(1))
	c.says("SET app:1 old", "OK")
	s.switchOver()
	c.says("MSET app:1 new other x", "OK")
	record := s.record()
	obstacle := func(texts ...string) { t.Helper(); s.migrate("back").failsAtOnce(texts...) }

	old.says("ACL SETUSER app -@set", "OK")
	obstacle("OBSTACLE  permissions", "+sadd +sismember")
	old.says("ACL SETUSER app +@all resetkeys ~app:* ~holdfast:move*", "OK")
	obstacle("OBSTACLE  types", keytext.Of("other"), "NOPERM")
	old.says("ACL SETUSER app ~*", "OK")
	c.says("SELECT 7", "OK", "SET k x", "OK")
	obstacle("database 7", "databases must be at least 8")
	c.says("DEL k", "1")
	if now := s.record(); now != record {
		t.Fatalf("the record has changed from %q to %q", record, now)
	}

	// Somebody has made the old Redis a replica of theirs.
	stranger := suite.StartRedis(t, "--repl-diskless-sync-delay", "0", "--user", "app", "on", ">pw", "~*", "+@all")
	old.says("REPLICAOF "+strings.Replace(stranger.Addr, ":", " ", 1), "OK")
	obstacle("is a replica of " + stranger.Addr)
	s.dial(stranger).says("DBSIZE", "0")
}

// Looking at a source that is full must not count as a write of somebody else.
func TestBackChecksLeaveNoTrace(t *testing.T) {
	s := newSmallStage(t)
	s.switchOver()
	s.dial(s.redis).says("CONFIG SET maxmemory 100000", "OK")
	s.migrate("back").fails("OBSTACLE  memory")
	s.migrate("status").succeeds("No write to the old Redis")
}

// After a flush of the cluster, the source may have the only copy of the sessions, although the application has made new ones.
func TestBackAfterFlush(t *testing.T) {
	s := newProxiedStage(t, startNode)
	a, old := s.agent(1), s.dial(s.redis)
	c := s.dial(a)
	s.fill(s.redis, 0, "cache:", 100, 1)
	s.fill(s.redis, 1, "sess:", 10, 1)
	s.switchOver()
	c.says("SELECT 1", "OK", "FLUSHDB", "OK", "SET visitor x", "OK")
	s.migrate("back").fails("more than half of the keys in database 1", "holdfast import backup", "--discard")
	s.holdfast("import", "redis", s.clusterURL(), "--to", s.from[0], "--mirror").fails("more than half")
	old.says("SELECT 1", "OK", "DBSIZE", "10")

	s.fill(a, 1, "sess:", 10, 1)
	c.says("SET k stale-probe", "OK")
	back, release := s.stall(inCopyBack, "back", "--hold", "1m")
	c.says("FLUSHDB", "OK", "SET visitor x", "OK")
	release()
	back.fails("more than half of the keys in database 1")
	old.says("EXISTS sess:1 sess:10", "2")
	s.goBack("--discard")
	old.says("KEYS *", "[visitor]")
}
