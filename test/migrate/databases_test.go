package migrate

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

func TestMigrateHighDatabases(t *testing.T) {
	s := newPlainStage(t, "--databases", "64")
	old, node := s.dial(s.redis), s.dial(s.cluster.Nodes[0])
	old.says("SELECT 28", "OK", "MSET k x moved y", "OK", "PING", "PONG")
	for _, name := range []string{"check", "start"} {
		s.migrate(name).fails("CONFIG SET databases 29", "nothing was changed")
	}
	node.says("CONFIG SET databases 128", "OK")
	c := s.dial(s.agent(1))
	s.migrate("start").succeeds("Copied 2 keys")
	c.says("SELECT 28", "OK", "MOVE moved 63", "1", "MOVE k 100", "-DB index is out of range", "MOVE k 1000", "-DB index is out of range")
	old.Close()
	s.migrate("switch").succeeds()
	c.says("GET k", "x", "SELECT 63", "OK", "GET moved", "y", "MOVE moved 100", "1")
	s.migrate("back", "--force").fails("database 100", "databases must be at least 101")
	c.says("SELECT 100", "OK", "MOVE moved 40", "1")
	s.migrate("back", "--force").succeeds()
	s.dial(s.redis).says("SELECT 40", "OK", "GET moved", "y")
}

// The check names the setting for the master's name, whether the URL has that name or the Sentinel's messages.
func TestAdviceOnSentinelNames(t *testing.T) {
	s := newPlainStage(t)
	dir, port := t.TempDir(), suite.UnusedPort(t)
	config := filepath.Join(dir, "sentinel.conf")
	text := fmt.Sprintf("port %s\nbind 127.0.0.1\nsentinel monitor shop %s 1\n", port, strings.Replace(s.redis.Addr, ":", " ", 1))
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	sentinel := harness.NewProcess("sentinel", "127.0.0.1:"+port, dir, "redis-server", config, "--sentinel")
	if err := sentinel.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sentinel.Kill() })
	s.dial(s.redis).soon("PUBSUB CHANNELS *", "[__sentinel__:hello]")
	node := s.dial(s.cluster.Nodes[0])
	node.says("CONFIG SET sentinel-names blog", "OK")
	wait.For(t, func() error { // a busy Sentinel may announce itself late
		if out := s.migrate("check").succeeds(); !strings.Contains(out, "--sentinel-names shop") {
			return errors.New(out)
		}
		return nil
	})
	s.from = []string{"redis+sentinel://" + sentinel.Addr + "/shop"}
	s.migrate("check").succeeds("--sentinel-names shop", "CONFIG SET sentinel-names blog,shop")
	node.says("CONFIG SET sentinel-names blog,shop", "OK")
	if out := s.migrate("check").succeeds(); strings.Contains(out, "sentinel-names") {
		t.Errorf("advice on a name that the cluster has:\n%s", out)
	}
}
