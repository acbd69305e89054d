//go:build long

package frameworks

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// The settings are those of the comparison in test/drill.
const (
	redisSettings    = "appendonly yes\nsave \"\"\nrepl-diskless-sync-delay 0\n"
	sentinelSettings = "sentinel monitor store %s 2\nsentinel down-after-milliseconds store 1500\nsentinel failover-timeout store 10000\n"
)

// sentinels is a Redis primary with two replicas and three Sentinels. The first Sentinel is never stopped.
type sentinels struct {
	t                 *testing.T
	servers, watchers []*harness.Node

	mu      sync.Mutex
	primary *harness.Node
	conns   []net.Conn // to the primary
}

func startSentinels(t *testing.T) *sentinels {
	need.Programs(t, "redis-server")
	s := &sentinels{t: t}
	s.primary = s.launch(redisSettings)
	first := strings.Replace(s.primary.Addr, ":", " ", 1)
	replica := redisSettings + "replicaof " + first
	s.servers = []*harness.Node{s.primary, s.launch(replica), s.launch(replica)}
	for range s.servers {
		s.watchers = append(s.watchers, s.launch(fmt.Sprintf(sentinelSettings, first), "--sentinel"))
	}
	go s.follow(suite.DialNode(t, s.watchers[0]))
	return s
}

func (s *sentinels) launch(settings string, flags ...string) *harness.Node {
	dir, port := s.t.TempDir(), suite.UnusedPort(s.t)
	file := filepath.Join(dir, "redis.conf")
	must(s.t, os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport %s\ndir %s\n%s", port, dir, settings), 0o600))
	n := harness.NewProcess("redis-server", "127.0.0.1:"+port, dir, "redis-server", append([]string{file}, flags...)...)
	s.t.Cleanup(func() { n.Kill() })
	s.start(n)
	return n
}

func (s *sentinels) start(nodes ...*harness.Node) {
	for _, n := range nodes {
		must(s.t, n.Start())
		must(s.t, n.WaitServing(wait.Timeout))
	}
}

// follow keeps asking a Sentinel for the primary, and closes the connections to a replaced one, as a Sentinel client does.
func (s *sentinels) follow(sentinel *harness.Conn) {
	for range time.Tick(10 * time.Millisecond) {
		reply, err := sentinel.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "store")
		if err != nil {
			return
		}
		addr := fmt.Sprintf("%s:%s", reply.([]any)...)
		s.mu.Lock()
		if addr != s.primary.Addr {
			s.primary = s.servers[slices.IndexFunc(s.servers, func(n *harness.Node) bool { return n.Addr == addr })]
			for _, conn := range s.conns {
				conn.Close()
			}
			s.conns = nil
		}
		s.mu.Unlock()
	}
}

func (s *sentinels) current() *harness.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.primary
}

// dialPrimary waits for a primary as long as an agent waits for a leader.
func (s *sentinels) dialPrimary() (conn net.Conn, err error) {
	err = wait.Within(10*time.Second, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		conn, err = net.Dial("tcp", s.primary.Addr)
		if err == nil {
			s.conns = append(s.conns, conn)
		}
		return err
	})
	return conn, err
}

// whole waits until every Sentinel sees two healthy replicas of the primary, and returns the servers.
func (s *sentinels) whole() (primary *harness.Node, replicas []*harness.Node) {
	for _, watcher := range s.watchers {
		wait.For(s.t, func() error {
			primary = s.current()
			_, port, _ := strings.Cut(primary.Addr, ":")
			seen := fmt.Sprint(suite.MustDo(s.t, watcher, "SENTINEL", "REPLICAS", "store"))
			linked := "master-link-status ok master-host 127.0.0.1 master-port " + port
			if strings.Count(seen, "flags slave ") != 2 || strings.Count(seen, linked) != 2 {
				return fmt.Errorf("a Sentinel sees the replicas %s", seen)
			}
			return nil
		})
	}
	return primary, slices.DeleteFunc(slices.Clone(s.servers), func(n *harness.Node) bool { return n == primary })
}

func (s *sentinels) faults() []fault {
	t := s.t
	return []fault{
		{name: "killed leader", run: func(served func()) {
			primary, _ := s.whole()
			must(t, primary.Kill())
			served()
			s.start(primary)
			s.whole()
		}},
		{name: "frozen leader", run: func(served func()) {
			primary, _ := s.whole()
			must(t, primary.Pause())
			served()
			must(t, primary.Resume())
			s.whole()
		}},
		{name: "rolling restart", run: func(served func()) {
			primary, replicas := s.whole()
			for _, n := range append(replicas, primary) {
				if n == primary {
					suite.MustDo(t, s.watchers[0], "SENTINEL", "FAILOVER", "store")
					wait.Until(t, "another primary", func() bool { return s.current() != primary })
				}
				must(t, n.Stop())
				s.start(n)
				served()
				s.whole()
			}
		}},
		{name: "no majority", run: func(func()) {
			primary, replicas := s.whole()
			lost := []*harness.Node{primary, replicas[0], s.watchers[1], s.watchers[2]}
			for _, n := range lost {
				must(t, n.Kill())
			}
			time.Sleep(time.Minute)
			s.start(lost...)
		}},
	}
}
