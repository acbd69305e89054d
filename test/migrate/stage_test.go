package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const sourcePassword = "of-the-old-redis"

// stage is an old Redis as a hosted service offers it, behind a proxy, and a cluster to move to.
type stage struct {
	*testing.T
	redis   *harness.Node
	cluster *harness.Cluster
	from    []string // the URL of the source, and its TLS flags
	env     []string // further variables of the tools

	mu    sync.Mutex
	conns []net.Conn
	trap  *trap
}

// trap stalls the first connection that sends some texts in their order, before the source gets the last one.
type trap struct {
	texts           []string
	sprung, release chan struct{}
}

// Where holdfast migrate can be stalled.
var (
	inFirstCopy = []string{"\r\nSTRLEN\r\n"}
	beforeHold  = []string{"\r\nheld "}
	inHold      = []string{"\r\nheld ", "\r\nSSCAN\r\n"}
)

func newStage(t *testing.T, redisFlags ...string) *stage {
	return newProxiedStage(t, startUsual, redisFlags...)
}

// starter starts a cluster with some flags.
type starter func(*testing.T, ...string) *harness.Cluster

// startUsual starts three nodes in `make test-long`, and otherwise one. A test that needs followers uses suite.Start.
func startUsual(t *testing.T, flags ...string) *harness.Cluster {
	if need.IsLong {
		return suite.Start(t, flags...)
	}
	return startNode(t, flags...)
}

// startNode is the starter of a cluster of one, which is enough where no node fails.
func startNode(t *testing.T, flags ...string) *harness.Cluster {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1, Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c
}

func newProxiedStage(t *testing.T, start starter, redisFlags ...string) *stage {
	for _, denied := range []string{"SYNC", "PSYNC", "CONFIG"} {
		redisFlags = append(redisFlags, "--rename-command", denied, "")
	}
	s := &stage{T: t, redis: suite.StartRedis(t, append(redisFlags, "--requirepass", sourcePassword)...), cluster: start(t)}
	s.redis.Password = sourcePassword
	l, err := harness.Listen(s.proxy)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close(); s.cut() })
	s.from = []string{fmt.Sprintf("redis://:%s@%s", sourcePassword, l.Addr())}
	s.awaitVersion()
	return s
}

// newPlainStage has a source that takes every command, and no proxy.
func newPlainStage(t *testing.T, redisFlags ...string) *stage {
	return newDirectStage(t, startUsual, redisFlags...)
}

// newSmallStage is newPlainStage with one node, also in `make test-long`.
func newSmallStage(t *testing.T, redisFlags ...string) *stage {
	return newDirectStage(t, startNode, redisFlags...)
}

func newDirectStage(t *testing.T, start starter, redisFlags ...string) *stage {
	s := &stage{T: t, redis: suite.StartRedis(t, redisFlags...), cluster: start(t)}
	s.from = []string{"redis://" + s.redis.Addr}
	s.awaitVersion()
	return s
}

// awaitVersion waits until the cluster knows the way back, if its nodes do.
func (s *stage) awaitVersion() {
	for _, n := range s.cluster.Nodes {
		wait.For(s.T, func() error {
			info, err := n.Info("raft")
			if err == nil && info["raft_cluster_version"] != info["raft_supported_version"] {
				err = fmt.Errorf("%s runs version %s", n, info["raft_cluster_version"])
			}
			return err
		})
	}
}

// replaceCluster ends the cluster, and starts another of one node.
func (s *stage) replaceCluster(flags ...string) {
	for _, n := range s.cluster.Nodes {
		n.Kill()
	}
	s.cluster = startNode(s.T, flags...)
	s.awaitVersion()
}

func (s *stage) record() string {
	return fmt.Sprint(suite.MustDo(s.T, s.cluster.Nodes[0], "MIGRATION", "GET"))
}

func (s *stage) clusterURL() string { return "redis://" + s.cluster.Nodes[0].Addr }

// restart kills a Redis, and starts it with the dump that it has.
func (s *stage) restart(redis *harness.Node) {
	s.Helper()
	redis.Kill()
	if err := errors.Join(redis.Start(), redis.WaitServing(wait.Timeout)); err != nil {
		s.Fatal(err)
	}
}

// readiness starts an agent, and returns a function that waits for a text in its answer to /readyz.
func (s *stage) readiness(start func(flags ...string) *harness.Node) (agent *harness.Node, answers func(string)) {
	address := "127.0.0.1:" + suite.UnusedPort(s.T)
	return start("--http", address), func(want string) {
		s.Helper()
		wait.For(s.T, func() error {
			response, err := (&http.Client{Timeout: time.Minute}).Get("http://" + address + "/readyz")
			if err != nil {
				return err
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			if !strings.Contains(string(body), want) || (response.StatusCode == http.StatusOK) != (want == "ok") {
				return fmt.Errorf("/readyz answers %s %q, want %q", response.Status, body, want)
			}
			return nil
		})
	}
}

func (s *stage) firstAgent(flags ...string) *harness.Node { return s.agent(1, flags...) }

func (s *stage) proxy(client net.Conn) {
	server, err := net.Dial("tcp", s.redis.Addr)
	if err != nil {
		return
	}
	defer server.Close()
	s.mu.Lock()
	s.conns = append(s.conns, client, server)
	s.mu.Unlock()
	go func() { io.Copy(client, server); client.Close() }()
	var watched *trap
	for buf, seen := make([]byte, 64<<10), 0; ; {
		n, err := client.Read(buf)
		if err != nil {
			return
		}
		s.mu.Lock()
		if watched != s.trap {
			watched, seen = s.trap, 0
		}
		if watched != nil && bytes.Contains(buf[:n], []byte(watched.texts[seen])) {
			seen++
		}
		caught := watched != nil && seen == len(watched.texts)
		if caught {
			s.trap = nil
		}
		s.mu.Unlock()
		if caught {
			close(watched.sprung)
			select {
			case <-watched.release:
			case <-s.Context().Done():
			}
		}
		server.Write(buf[:n])
	}
}

// cut breaks all connections to the source.
func (s *stage) cut() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		c.Close()
	}
	s.conns = nil
}

func (s *stage) agent(i int, flags ...string) *harness.Node {
	return suite.StartAgent(s.T, s.cluster, i, append(append(flags, "--migrate-from"), s.from...)...)
}

// command is a running holdfast.
type command struct {
	*exec.Cmd
	t   *testing.T
	out strings.Builder
}

func (s *stage) holdfast(args ...string) *command {
	ctx, cancel := context.WithTimeout(s.Context(), 3*time.Minute)
	c := &command{Cmd: exec.CommandContext(ctx, suite.Binary, args...), t: s.T}
	c.Stdout, c.Stderr, c.SysProcAttr = &c.out, &c.out, harness.EndWith(syscall.SIGKILL)
	c.Env = append(os.Environ(), s.env...)
	if err := c.Start(); err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { cancel(); c.Wait() })
	return c
}

func (s *stage) migrate(args ...string) *command {
	for _, n := range s.cluster.Nodes {
		args = append(args, "--to", "redis://"+n.Addr)
	}
	if s.from != nil {
		args = append(append(args, "--from"), s.from...)
	}
	return s.holdfast(append([]string{"migrate"}, args...)...)
}

func (s *stage) setTrap(texts []string) *trap {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trap = &trap{texts, make(chan struct{}), make(chan struct{})}
	return s.trap
}

// stall runs holdfast migrate until it reaches a point.
func (s *stage) stall(at []string, args ...string) (c *command, release func()) {
	s.Helper()
	next := s.setTrap(at)
	c = s.migrate(args...)
	select {
	case <-next.sprung:
	case <-time.After(time.Minute):
		c.Process.Kill()
		s.Fatalf("%v never sends %q:\n%s", args, at, c.result())
	}
	return c, func() { close(next.release) }
}

// result waits for the output.
func (c *command) result() string {
	c.t.Helper()
	c.Wait()
	if strings.Contains(c.out.String(), sourcePassword) {
		c.t.Errorf("the output has the password:\n%s", &c.out)
	}
	suite.RefuseMarkedIDs(c.t, c.out.String(), c.Args...)
	return c.out.String()
}

func (c *command) ends(success bool, texts ...string) string {
	c.t.Helper()
	out := c.result()
	for _, text := range append(texts, "") {
		if !strings.Contains(out, text) || c.ProcessState.Success() != success {
			c.t.Fatalf("%v: %v, want success %v and %q:\n%s", c.Args[1:3], c.ProcessState, success, text, out)
		}
	}
	return out
}

func (c *command) succeeds(texts ...string) string { c.t.Helper(); return c.ends(true, texts...) }

func (c *command) fails(texts ...string) { c.t.Helper(); c.ends(false, texts...) }

// client is a connection whose replies are compared as text.
type client struct {
	*harness.Conn
	t *testing.T
}

func (s *stage) dial(n *harness.Node) client { return client{suite.DialNode(s.T, n), s.T} }

func (c client) send(line string) {
	c.SetDeadline(time.Now().Add(time.Minute))
	c.Send(strings.Fields(line)...)
}

// gets checks the next reply. An error is wanted as "-" and a part of its text.
func (c client) gets(want string) {
	c.t.Helper()
	c.SetDeadline(time.Now().Add(time.Minute))
	part, isError := strings.CutPrefix(want, "-")
	if reply, err := c.Receive(); err == nil && fmt.Sprint(reply) != want || err != nil && (!isError || !strings.Contains(err.Error(), part)) {
		c.t.Fatalf("got %v, %v; want %s", reply, err, want)
	}
}

// soon repeats a command until it has a reply.
func (c client) soon(line, want string) {
	c.t.Helper()
	wait.For(c.t, func() error {
		c.send(line)
		if reply, err := c.Receive(); err != nil || fmt.Sprint(reply) != want {
			return fmt.Errorf("%s: got %v, %v; want %s", line, reply, err, want)
		}
		return nil
	})
}

// says runs commands, each followed by its reply.
func (c client) says(linesAndReplies ...string) {
	c.t.Helper()
	for i := 0; i < len(linesAndReplies); i += 2 {
		c.send(linesAndReplies[i])
		c.gets(linesAndReplies[i+1])
	}
}
