package e2e

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// service is an agent as systemd runs it, at a single node. Its settings are variables, of which the last one counts.
type service struct {
	*harness.Node
	t                      *testing.T
	node                   *harness.Node
	socket, sentinel, free string // free is an address that nothing uses
}

func startService(t *testing.T) *service {
	c := clusterOf(t, harness.Config{Binary: suite.Binary, Nodes: 1})
	must(t, c.Start())
	dir, err := os.MkdirTemp("", "") // the path of a socket has to be short
	must(t, err)
	s := &service{t: t, node: c.Nodes[0], socket: filepath.Join(dir, "socket"), sentinel: suite.SentinelAddr(c, 0), free: suite.SentinelAddr(c, 1)}
	suite.MustDo(t, s.node, "ACL", "SETUSER", "shop", "on", ">secret", "~*", "&*", "+@all")
	s.Node = harness.NewProcess("agent", fmt.Sprint("127.0.0.1:", c.Base+9), dir, suite.Binary, "agent")
	s.HTTP = suite.AgentHTTP(c)
	s.KeepDescriptors(t)
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Log(s.Log())
		}
		os.RemoveAll(dir)
	})
	s.start("NODES="+s.node.Addr, "USER=shop", "PASSWORD=secret",
		"LISTEN="+s.Addr, "UNIX_SOCKET="+s.socket, "AGENT_SENTINEL_LISTEN="+s.sentinel, "AGENT_HTTP="+s.HTTP)
	return s
}

// start returns when the agent serves or has ended.
func (s *service) start(settings ...string) {
	for _, setting := range settings {
		s.Env = append(s.Env, "HOLDFAST_"+setting)
	}
	starts := strings.Count(s.Log(), `"serving"`)
	must(s.t, s.Start())
	wait.Until(s.t, "the start", func() bool { return strings.Count(s.Log(), `"serving"`) > starts || !s.Running() })
}

func (s *service) restart(settings ...string) {
	must(s.t, s.Stop())
	s.start(settings...)
}

func dialAny(address string) (net.Conn, error) {
	if filepath.IsAbs(address) {
		return net.Dial("unix", address)
	}
	return net.Dial("tcp", address)
}

// dial opens a connection, and runs some commands.
func (s *service) dial(address string, commands ...string) *harness.Conn {
	s.t.Helper()
	nc, err := dialAny(address)
	must(s.t, err)
	s.t.Cleanup(func() { nc.Close() })
	c := harness.NewConn(nc)
	for _, line := range commands {
		suite.Do(s.t, c, strings.Fields(line)...)
	}
	return c
}

// want checks how a command's reply or error begins. "closed" stands for the end of the connection.
func (s *service) want(c *harness.Conn, command, prefix string) {
	s.t.Helper()
	c.SetDeadline(time.Now().Add(wait.Timeout))
	got, err := c.Do(strings.Fields(command)...)
	switch {
	case err == io.EOF, errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		got = "closed"
	case err != nil:
		got = err
	}
	if !strings.HasPrefix(fmt.Sprint(got), prefix) {
		s.t.Fatalf("%s: got %v, want %s", command, got, prefix)
	}
}

func (s *service) wantRefused(addresses ...string) {
	s.t.Helper()
	for _, address := range addresses {
		wait.Until(s.t, "a refusal at "+address, func() bool {
			nc, err := dialAny(address)
			if err == nil {
				nc.Close()
			}
			return errors.Is(err, syscall.ECONNREFUSED)
		})
	}
}

func TestAgentRestartKeepsState(t *testing.T) {
	t.Parallel()
	s := startService(t)
	lasting := regexp.MustCompile(`\b(id|addr|name|flags|db|user|resp|lib-name|lib-ver)=\S*`)
	describe := func(c *harness.Conn) string {
		return fmt.Sprint(lasting.FindAllString(suite.Do(t, c, "CLIENT", "INFO").(string), -1))
	}
	before := map[*harness.Conn]string{}
	for range 150 { // more than one message holds
		for _, address := range []string{s.Addr, s.socket} {
			c := s.dial(address, fmt.Sprint("HELLO 3 SETNAME n", len(before)), "SELECT 3", "CLIENT SETINFO lib-name l", "CLIENT SETINFO lib-ver 1",
				"CLIENT NO-EVICT on", "CLIENT NO-TOUCH on", "READONLY")
			before[c] = describe(c)
		}
	}
	sentinel := s.dial(s.sentinel, "PING")
	watcher := s.dial(s.Addr, "WATCH k", "MULTI", "SET k 1")
	reset := s.dial(s.Addr, "PING")
	s.restart()
	must(t, s.Stop())
	reset.Conn.(*net.TCPConn).SetLinger(0)
	reset.Close()
	s.start()
	for c, want := range before {
		if got := describe(c); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	s.want(sentinel, "ROLE", "[sentinel")
	s.want(watcher, "EXEC", "<nil>")
	if id := suite.Do(t, s.dial(s.Addr), "CLIENT", "ID").(int64); id <= suite.Do(t, watcher, "CLIENT", "ID").(int64) {
		t.Errorf("a new connection has the id %d of an older one", id)
	}
}

func TestAgentRestartClosesOtherConnections(t *testing.T) {
	t.Parallel()
	s := startService(t)
	target := s.dial(s.Addr)
	redirect := fmt.Sprint("CLIENT TRACKING on REDIRECT ", suite.Do(t, target, "CLIENT", "ID"))
	large := s.dial(s.Addr, "MULTI")
	for range 17 {
		suite.Do(t, large, "SET", "k", strings.Repeat("x", 1<<20))
	}
	conns := []*harness.Conn{target, large}
	for _, command := range []string{"AUTH shop secret", "SUBSCRIBE news", "CLIENT TRACKING on", redirect, "MONITOR"} {
		conns = append(conns, s.dial(s.Addr, command))
	}
	s.restart()
	for _, c := range conns {
		s.want(c, "PING", "closed")
	}
}

// A connection that has passed can do no more than a new one.
func TestAgentRestartAppliesChanges(t *testing.T) {
	t.Parallel()
	s := startService(t)
	_, port, _ := net.SplitHostPort(s.Addr)
	for _, setting := range []string{"USER=default", "USER=shop", "CLUSTER_MODE=emulated", "LISTEN=127.0.0.2:" + port} {
		c := s.dial(s.Addr, "GET k")
		s.restart(setting)
		s.want(c, "GET k", "closed")
	}
	s.wantRefused(s.Addr)
	s.restart("LISTEN="+s.sentinel, "AGENT_SENTINEL_LISTEN="+s.Addr)
	swapped := s.dial(s.sentinel, "GET k")
	s.restart("LISTEN="+s.Addr, "AGENT_SENTINEL_LISTEN="+s.sentinel)
	s.want(swapped, "GET k", "closed")

	first, second := s.dial(s.Addr, "GET k"), s.dial(s.Addr, "GET k")
	s.restart("MAX_CLIENTS=1")
	_, firstErr := first.Do("GET", "k")
	_, secondErr := second.Do("GET", "k")
	if (firstErr == nil) == (secondErr == nil) {
		t.Errorf("with room for one client, got %v and %v", firstErr, secondErr)
	}
	s.restart("MAX_CLIENTS=100")

	c := s.dial(s.Addr, "MULTI", "SET k 1")
	suite.MustDo(t, s.node, "ACL", "SETUSER", "shop", "-set")
	s.restart()
	s.want(c, "EXEC", "EXECABORT")
	suite.MustDo(t, s.node, "ACL", "SETUSER", "shop", "resetpass", ">new")
	s.want(c, "GET k", "<nil>")
	s.restart()
	s.want(c, "GET k", "NOAUTH")
}

func TestAgentRestartKeepsLimitsOfNode(t *testing.T) {
	t.Parallel()
	s := startService(t)
	c := s.dial(s.Addr, "CONFIG SET proto-max-bulk-len 1mb")
	must(t, s.Stop())
	fmt.Fprintf(c, "*2\r\n$3\r\nGET\r\n$%d\r\n", 2<<20)
	s.start("NODES=" + startDelayingProxy(t, s.node.Addr, 10*time.Millisecond))
	if strings.Contains(s.Log(), "no node has answered") {
		t.Skip("the node was too slow")
	}
	c.SetDeadline(time.Now().Add(wait.Timeout))
	if _, err := c.Receive(); !strings.Contains(fmt.Sprint(err), "invalid bulk length") {
		t.Errorf("got %v", err)
	}
}

// Libraries send a script once for each connection, and then EVALSHA, even in a transaction.
func TestAgentRestartInMigration(t *testing.T) {
	t.Parallel()
	s := startService(t)
	source := suite.StartRedis(t)
	suite.MustDo(t, source, "SET", "k", "of the source")
	plain := s.dial(s.Addr, "SET k own")
	for _, test := range [][2]string{{"redis://" + source.Addr, "of the source"}, {"", "own"}} {
		scripted := s.dial(s.Addr, "EVAL return(1) 0")
		s.restart("MIGRATE_FROM=" + test[0])
		s.want(scripted, "PING", "closed")
		s.want(plain, "GET k", test[1])
	}
}

func TestAgentCrashKeepsListeners(t *testing.T) {
	t.Parallel()
	s := startService(t)
	passed := s.dial(s.Addr, "PING")
	s.restart()
	must(t, s.Kill())
	s.want(passed, "PING", "closed")
	waiting := []*harness.Conn{s.dial(s.Addr), s.dial(s.socket), s.dial(s.sentinel)}
	s.dial(s.HTTP)
	s.start()
	for _, c := range waiting {
		s.want(c, "PING", "PONG")
	}
	must(t, s.WaitReady(wait.Timeout))

	must(t, os.Remove(s.socket))
	s.restart()
	s.dial(s.socket, "PING")
}

func TestAgentThatCannotStartClosesSockets(t *testing.T) {
	t.Parallel()
	s := startService(t)
	passed := s.dial(s.Addr, "PING")
	must(t, s.Stop())
	waiting := s.dial(s.socket)
	s.start("AGENT_SENTINEL_LISTEN="+s.free, "AGENT_HTTP="+s.node.HTTP)
	suite.WaitLog(t, s.Node, "address already in use")
	s.want(passed, "PING", "closed")
	s.want(waiting, "PING", "closed")
	s.wantRefused(s.Addr, s.socket, s.sentinel, s.free, s.HTTP)
	s.start("AGENT_HTTP=" + s.HTTP)
	s.dial(s.socket, "PING")
}
