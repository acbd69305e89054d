//go:build long

package migrate

import (
	"path/filepath"
	"testing"
)

func (s *stage) backUp() (file string) {
	file = filepath.Join(s.TempDir(), "full.rdb")
	s.holdfast("backup", file, "--full", "--from", s.clusterURL()).succeeds()
	return file
}

// restore replaces the cluster by one from its backup, which has no record of the migration.
func (s *stage) restore() { s.replaceCluster("--restore-from", s.backUp()) }

// Every subcommand and the agent tell the operator of a restored cluster the same, and the manual's way back works.
func TestRestoredCluster(t *testing.T) {
	s := newSmallStage(t)
	old := s.dial(s.redis)
	old.says("SET ended x", "OK", "PING", "PONG")
	s.switchOver()
	s.dial(s.cluster.Nodes[0]).says("DEL ended", "1", "SET new x", "OK")
	s.restore()
	const advice = "remove --migrate-from"
	for _, name := range []string{"status", "check", "start", "switch", "back", "abort"} {
		s.migrate(name).failsAtOnce("out of date", advice)
	}
	s.migrate("abort", "--discard").fails(advice)
	_, answers := s.readiness(s.firstAgent)
	answers(advice)
	s.holdfast("import", "redis", s.from[0], "--to", s.clusterURL(), "--mirror").fails("out of date")
	s.holdfast("import", "redis", s.clusterURL(), "--to", s.from[0], "--mirror").succeeds()
	old.says("MGET ended new", "[<nil> x]")
}
