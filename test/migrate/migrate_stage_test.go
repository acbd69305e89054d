package migrate

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

const sourcePassword = "of-the-old-redis"

// moveStage is an old Redis as a hosted service offers it, behind a proxy, and a cluster to move to.
type moveStage struct {
	*testing.T
	redis   *harness.Node
	cluster *harness.Cluster
	from    []string // the URL of the source, and its TLS flags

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
	inFirstCopy = []string{"\r\nSCAN\r\n"}
	beforeHold  = []string{"\r\nheld "}
	inHold      = []string{"\r\nheld ", "\r\nSSCAN\r\n"}
)

func newMoveStage(t *testing.T, redisFlags ...string) *moveStage {
	for _, denied := range []string{"SYNC", "PSYNC", "CONFIG"} {
		redisFlags = append(redisFlags, "--rename-command", denied, "")
	}
	s := &moveStage{T: t, redis: suite.StartRedis(t, append(redisFlags, "--requirepass", sourcePassword)...), cluster: suite.Start(t)}
	s.redis.Password = sourcePassword
	l, err := harness.Listen(s.proxy)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close(); s.cut() })
	s.from = []string{fmt.Sprintf("redis://:%s@%s", sourcePassword, l.Addr())}
	return s
}

func (s *moveStage) proxy(client net.Conn) {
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
func (s *moveStage) cut() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		c.Close()
	}
	s.conns = nil
}

func (s *moveStage) agent(i int, flags ...string) *harness.Node {
	return suite.StartAgent(s.T, s.cluster, i, append(append(flags, "--move-from"), s.from...)...)
}

// moveCommand is a running holdfast.
type moveCommand struct {
	*exec.Cmd
	t   *testing.T
	out strings.Builder
}

func (s *moveStage) holdfast(args ...string) *moveCommand {
	ctx, cancel := context.WithTimeout(s.Context(), 3*time.Minute)
	c := &moveCommand{Cmd: exec.CommandContext(ctx, suite.Binary, args...), t: s.T}
	c.Stdout, c.Stderr, c.SysProcAttr = &c.out, &c.out, harness.EndWith(syscall.SIGKILL)
	if err := c.Start(); err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { cancel(); c.Wait() })
	return c
}

func (s *moveStage) migrate(args ...string) *moveCommand {
	for _, n := range s.cluster.Nodes {
		args = append(args, "--to", "redis://"+n.Addr)
	}
	if args[0] != "status" {
		args = append(append(args, "--from"), s.from...)
	}
	return s.holdfast(append([]string{"migrate"}, args...)...)
}

func (s *moveStage) setTrap(texts []string) *trap {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trap = &trap{texts, make(chan struct{}), make(chan struct{})}
	return s.trap
}

// stall runs holdfast migrate until it reaches a point.
func (s *moveStage) stall(at []string, args ...string) (c *moveCommand, release func()) {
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
func (c *moveCommand) result() string {
	c.t.Helper()
	c.Wait()
	if strings.Contains(c.out.String(), sourcePassword) {
		c.t.Errorf("the output has the password:\n%s", &c.out)
	}
	return c.out.String()
}

func (c *moveCommand) ends(success bool, texts ...string) string {
	c.t.Helper()
	out := c.result()
	for _, text := range append(texts, "") {
		if !strings.Contains(out, text) || c.ProcessState.Success() != success {
			c.t.Fatalf("%v: %v, want success %v and %q:\n%s", c.Args[1:3], c.ProcessState, success, text, out)
		}
	}
	return out
}

func (c *moveCommand) succeeds(texts ...string) string { c.t.Helper(); return c.ends(true, texts...) }

func (c *moveCommand) fails(texts ...string) { c.t.Helper(); c.ends(false, texts...) }

// moveClient is a connection whose replies are compared as text.
type moveClient struct {
	*harness.Conn
	t *testing.T
}

func (s *moveStage) dial(n *harness.Node) moveClient { return moveClient{suite.DialNode(s.T, n), s.T} }

func (c moveClient) send(line string) {
	c.SetDeadline(time.Now().Add(time.Minute))
	c.Send(strings.Fields(line)...)
}

// gets checks the next reply. An error is wanted as "-" and a part of its text.
func (c moveClient) gets(want string) {
	c.t.Helper()
	c.SetDeadline(time.Now().Add(time.Minute))
	part, isError := strings.CutPrefix(want, "-")
	if reply, err := c.Receive(); err == nil && fmt.Sprint(reply) != want || err != nil && (!isError || !strings.Contains(err.Error(), part)) {
		c.t.Fatalf("got %v, %v; want %s", reply, err, want)
	}
}

// says runs commands, each followed by its reply.
func (c moveClient) says(linesAndReplies ...string) {
	c.t.Helper()
	for i := 0; i < len(linesAndReplies); i += 2 {
		c.send(linesAndReplies[i])
		c.gets(linesAndReplies[i+1])
	}
}
