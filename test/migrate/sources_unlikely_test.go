package migrate

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/test/internal/suite"
)

func TestCheckListsCommandsThatHoldfastLacks(t *testing.T) {
	s := newPlainStage(t)
	s.dial(s.redis).says("SET k v", "OK")
	suite.MustDo(t, s.redis, "PFSELFTEST")
	s.agent(1)
	s.migrate("check").succeeds("commands that Holdfast lacks: PFSELFTEST (calls: 1).")
}

func TestBackupInTheShellOfAMigration(t *testing.T) {
	s := newPlainStage(t)
	s.dial(s.agent(1)).says("SET old v", "OK")
	s.switchOver()
	node, file := s.cluster.Nodes[0], filepath.Join(t.TempDir(), "dump.rdb")
	s.dial(node).says("SET new v", "OK")
	s.env = []string{"HOLDFAST_FROM=" + s.from[0]}
	s.holdfast("backup", file, "--nodes", node.Addr).succeeds("2 keys", node.Addr)
	s.holdfast("backup", file+".2").fails("out of date since holdfast migrate switch")
}

func TestDumpBesideANewerAOF(t *testing.T) {
	s := newPlainStage(t, "--appendonly", "yes", "--appendfsync", "always")
	s.dial(s.redis).says("SET first v", "OK", "HSET h a 1 b 2", "2", "SAVE", "OK")
	dump := filepath.Join(s.redis.Dir, "dump.rdb")
	if err := os.Chtimes(dump, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	s.holdfast("import", "rdb", dump, "--to", s.clusterURL(), "--dry-run").succeeds("2 would be taken")
	s.dial(s.redis).says("SET second v", "OK")
	s.holdfast("import", "rdb", dump, "--to", s.clusterURL()).fails("appendonlydir", "--allow-stale")
	s.holdfast("import", "rdb", dump, "--to", s.clusterURL(), "--allow-stale").succeeds("2 taken")
}
