//go:build long

package migrate

import (
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// The commands and the agent name a source that can never work, and its fix.
func TestHopelessSources(t *testing.T) {
	s := newSmallStage(t)
	redis := func(flags ...string) string { return suite.StartRedis(t, flags...).Addr }
	open, locked := startSentinel(t, s.redis, "").Addr, startSentinel(t, s.redis, "of-sentinel").Addr
	protected := startGreeter(t, "-DENIED Redis is running in protected mode\r\n") // Redis would not refuse a client on loopback
	orphan := []string{"--replicaof", "127.0.0.1", suite.UnusedPort(t)}
	withoutInfo := []string{"--rename-command", "INFO", ""}
	strict := suite.StartRedis(t, append(orphan, withoutInfo...)...)
	suite.MustDo(t, strict, "CONFIG", "SET", "replica-serve-stale-data", "no")
	sources := []struct{ url, cause, fix string }{
		{"redis://" + open, "is a Sentinel", "redis+sentinel://HOST:PORT,HOST:PORT/app"},
		{"redis://:pw@" + open, "is a Sentinel", "redis+sentinel://"},
		{"redis://" + locked, "is a Sentinel", "redis+sentinel://"},
		{"redis+sentinel://" + locked + "/app", "a password of its own", "?sentinel_password="},
		{"redis+sentinel://" + s.redis.Addr + "/app", "is not a Sentinel", "write redis://"},
		{"redis://:pw@" + s.redis.Addr, "has no password", "remove that from the URL"},
		{"redis://" + s.redis.Addr + "/20", "lacks the database", "name the one"},
		{"redis://" + redis("--requirepass", "pw"), "wants a password", "redis://:PASSWORD@"},
		{"redis://" + redis("--min-replicas-to-write", "1"), "NOREPLICAS", "min-replicas-to-write"},
		{"redis://" + redis(orphan...), "is a replica", "name the master"},
		{"redis://" + redis(append(orphan, withoutInfo...)...), "READONLY", "name the master"},
		{"redis://" + strict.Addr, "MASTERDOWN", "name the master"},
		{"redis://" + redis("--rename-command", "GET", ""), "does not know GET", "rename-command"},
		{"redis://" + redis("--rename-command", "WATCH", ""), "does not know WATCH", "rename-command"},
		{"redis://" + protected, "protected mode", "give it a password"},
		{"redis://:pw@" + protected, "protected mode", "give it a password"},
		{"redis://" + startGreeter(t, "HTTP/1.1 400 Bad Request\r\n\r\n"), "does not speak the protocol", "correct the host or the port"},
	}
	for _, source := range sources[:need.Count(2, len(sources))] {
		t.Log(source.url)
		s.from = []string{source.url}
		s.migrate("check").failsAtOnce(source.cause, source.fix)
		s.migrate("start").failsAtOnce(source.cause, source.fix)
		s.migrate("status").succeeds("Phase:  none", source.cause, source.fix)
		agent, answers := s.readiness(s.firstAgent)
		answers(source.cause)
		suite.WaitLog(t, agent, source.cause, source.fix)
		agent.Kill()
	}
	s.from = []string{s.clusterURL()}
	s.migrate("start").failsAtOnce("of the cluster itself", "name the old Redis")
	_, answers := s.readiness(s.firstAgent)
	answers("of the cluster itself")
}
