//go:build long

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// wrapped returns a program that runs holdfast through a shell command, in which "$@" is the whole command line.
func wrapped(t *testing.T, command string) string {
	t.Helper()
	script := filepath.Join(t.TempDir(), "holdfast")
	// A shell writes the script: a file that this process had open for writing could be busy in a parallel test's child.
	write := exec.Command("sh", "-c", `cat > "$0" && chmod +x "$0"`, script)
	write.Stdin = strings.NewReader(fmt.Sprintf("#!/bin/sh\nset -- %q \"$@\"\n%s\n", suite.Binary, command))
	if err := write.Run(); err != nil {
		t.Fatal(err)
	}
	return script
}

// startWrapped starts a single node and its agent: see wrapped.
func startWrapped(t *testing.T, command string, flags ...string) (node, agent *harness.Node) {
	t.Helper()
	c, err := harness.New(harness.Config{Binary: wrapped(t, command), Dir: t.TempDir(), Nodes: 1, Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c.Nodes[0], suite.StartAgent(t, c, 1)
}

// Whatever happens to the reader of the log, a node and an agent serve, survive SIGHUP, and stop when asked.
func TestLogPipe(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"full", "closed"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "pipe")
			if err := syscall.Mkfifo(path, 0o600); err != nil {
				t.Fatal(err)
			}
			pipe, err := os.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer pipe.Close()
			if state == "full" {
				pipe.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
				pipe.Write(make([]byte, 2<<20))
			}
			node, agent := startWrapped(t, fmt.Sprintf(`HOLDFAST_TYPO=1 exec "$@" 2>%q`, path))
			if state == "closed" {
				pipe.Close()
			}
			for _, n := range []*harness.Node{agent, node} {
				if err := n.Signal(syscall.SIGHUP); err != nil {
					t.Fatal(err)
				}
				if _, err := n.Do("SET", "k", "v"); err != nil {
					t.Errorf("%v: %v", n, err)
				}
				if err := n.Stop(); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// SIGHUP reads a file again although its size and time are the same.
func TestHangupReloads(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret")
	cmd := exec.Command(suite.Binary, "--dir", dir+"/data", "--listen", "127.0.0.1:0", "--bus", "127.0.0.1:0", "--secret-file", secret)
	cmd.SysProcAttr = harness.EndWith(syscall.SIGKILL)
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	defer time.AfterFunc(time.Minute, func() { cmd.Process.Kill() }).Stop()
	log := bufio.NewReader(stderr)
	for _, step := range []struct {
		line string
		then syscall.Signal
	}{{`"serving"`, syscall.SIGHUP}, {`"files read again"`, syscall.SIGTERM}, {`"stopping"`, 0}} {
		for line := ""; !strings.Contains(line, step.line); {
			if line, err = log.ReadString('\n'); err != nil {
				t.Fatalf("the log lacks %s: %v", step.line, err)
			}
		}
		cmd.Process.Signal(step.then)
	}
}

// Clients leak connections at the Redis and HTTP ports of a process that may open 256 files. An earlier client keeps writing, through a
// new segment of the log and a snapshot.
func TestLeakedConnections(t *testing.T) {
	t.Parallel()
	node, agent := startWrapped(t, `ulimit -n 256; HOLDFAST_PASSWORD=pw exec "$@"`)
	leak := func(address string, talk func(net.Conn)) {
		for range 260 {
			c, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			c.SetDeadline(time.Now().Add(time.Minute))
			talk(c)
		}
	}
	want := func(c *harness.Conn, prefix string, args ...string) {
		t.Helper()
		if got := fmt.Sprint(c.Do(args...)); !strings.Contains(got, prefix) {
			t.Fatalf("%.20q: got %s, want %s", args, got, prefix)
		}
	}
	dial := func(n *harness.Node) *harness.Conn {
		c, err := n.Dial()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	direct, proxied := dial(node), dial(agent)
	want(direct, "try with 98", "CONFIG", "SET", "maxclients", "10000")
	want(direct, "maxclients 98", "CONFIG", "GET", "maxclients")
	want(direct, "OK", "CONFIG", "SET", "requirepass", "pw")
	want(proxied, "OK", "AUTH", "default", "pw")
	silent := func(net.Conn) {}
	leak(agent.Addr, silent)
	want(dial(agent), "max number of clients", "PING")
	want(proxied, "OK", "SET", "k", "v")

	leak(node.Addr, func(c net.Conn) { harness.NewConn(c).Do("AUTH", "pw") })
	leak(node.Addr, silent)
	leak(node.Bus, silent)
	leak(node.HTTP, silent)
	leak(node.HTTP, func(c net.Conn) {
		io.WriteString(c, "GET /status HTTP/1.1\r\nHost: node\r\nAuthorization: Basic ZGVmYXVsdDpwdw==\r\n\r\n") // default:pw
		if status, _ := bufio.NewReader(c).ReadString('\n'); !strings.Contains(status, "200") {
			t.Fatalf("/status: %q", status)
		}
	})
	wait.For(t, func() error { // the agent may have closed idle connections since; each login takes one of their places
		if reply, err := dial(node).Do("AUTH", "pw"); err == nil || !strings.Contains(err.Error(), "max number of clients") {
			return fmt.Errorf("AUTH at a full node: got %v, %v", reply, err)
		}
		return nil
	})
	for range 20 {
		want(direct, "OK", "SET", "k", strings.Repeat("x", 1<<20))
	}
	want(direct, "OK", "SAVE")
	if log := node.Log() + agent.Log(); strings.Contains(log, "too many open files") {
		t.Error("a process ran out of descriptors")
	}
}

// Each user who has logged in leaves an agent an idle connection to its node, which here has room for more than the agent.
func TestLoginsAtAgent(t *testing.T) {
	t.Parallel()
	node, agent := startWrapped(t, `[ "$2" != agent ] || ulimit -n 256; exec "$@"`)
	c, err := agent.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range 300 {
		user := fmt.Sprint("user", i)
		suite.MustDo(t, node, "ACL", "SETUSER", user, "on", ">pw")
		if got, err := c.Do("AUTH", user, "pw"); got != "OK" || strings.Contains(agent.Log(), "too many open files") {
			t.Fatalf("login %d: %v, %v; the log:\n%s", i, got, err, agent.Log())
		}
	}
}
