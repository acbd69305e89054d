package migrate

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// failsAtOnce checks that a command names some texts without a second attempt.
func (c *command) failsAtOnce(texts ...string) {
	c.t.Helper()
	if out := c.ends(false, texts...); strings.Contains(out, "retrying") {
		c.t.Errorf("%v tries again:\n%s", c.Args[1:3], out)
	}
}

// startSentinel starts one that watches a Redis under the name app.
func startSentinel(t *testing.T, redis *harness.Node, password string) *harness.Node {
	dir, port := t.TempDir(), suite.UnusedPort(t)
	config := fmt.Sprintf("port %s\nbind 127.0.0.1\nrequirepass %q\nsentinel monitor app %s 1\nsentinel down-after-milliseconds app 2000\n",
		port, password, strings.Replace(redis.Addr, ":", " ", 1))
	file := filepath.Join(dir, "sentinel.conf")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	sentinel := harness.NewProcess("sentinel", "127.0.0.1:"+port, dir, "redis-server", file, "--sentinel")
	sentinel.Password = password
	if err := sentinel.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sentinel.Kill() })
	if err := sentinel.WaitServing(wait.Timeout); err != nil {
		t.Fatal(err)
	}
	return sentinel
}

// startGreeter starts a server that sends a text to each client, whatever that asks.
func startGreeter(t *testing.T, text string) (address string) {
	l, err := harness.Listen(func(nc net.Conn) {
		io.WriteString(nc, text)
		nc.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, nc)
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

// failSnapshots makes a Redis answer writes with MISCONF, until the returned function is called.
func (s *stage) failSnapshots() (repair func()) {
	dump := filepath.Join(s.redis.Dir, "dump.rdb")
	if err := os.MkdirAll(dump, 0o700); err != nil { // no file can be renamed to it
		s.Fatal(err)
	}
	old := s.dial(s.redis)
	suite.MustDo(s.T, s.redis, "CONFIG", "SET", "save", "100000 1")
	old.says("BGSAVE", "Background saving started")
	wait.For(s.T, func() error {
		if _, err := s.redis.Do("PING"); err == nil {
			return fmt.Errorf("the snapshot has not failed")
		}
		return nil
	})
	return func() { suite.MustDo(s.T, s.redis, "CONFIG", "SET", "save", "") }
}

// A source that stops taking writes is named in every phase, before the command changes anything.
func TestSourceRefusesWrites(t *testing.T) {
	s := newSmallStage(t)
	a, answers := s.readiness(s.firstAgent)
	c := s.dial(a)
	refusals := func(names ...string) {
		t.Helper()
		record := s.record()
		for _, fault := range []struct {
			cause, fix string
			begin      func() (repair func())
		}{
			{"MISCONF", "fix what its log names", s.failSnapshots},
			{"NOREPLICAS", "min-replicas-to-write", func() func() {
				suite.MustDo(t, s.redis, "CONFIG", "SET", "min-replicas-to-write", "1")
				return func() { suite.MustDo(t, s.redis, "CONFIG", "SET", "min-replicas-to-write", "0") }
			}},
		} {
			repair := fault.begin()
			for _, name := range names {
				s.migrate(name).failsAtOnce(fault.cause, fault.fix)
			}
			if record == "" {
				answers(fault.fix)
			}
			repair()
		}
		if now := s.record(); now != record {
			t.Fatalf("%v change the record from %q to %q", names, record, now)
		}
	}
	c.says("SET k 1", "OK")
	refusals("check", "start", "abort")
	s.migrate("start").succeeds()
	refusals("status", "switch", "abort")
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	refusals("back")
	s.goBack()
	c.says("GET k", "1")
}
