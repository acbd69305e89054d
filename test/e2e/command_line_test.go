package e2e

import (
	"context"
	"errors"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// printed runs the binary, and returns all that it prints and whether it has succeeded.
func printed(t *testing.T, args ...string) (out string, succeeded bool) {
	ctx, cancel := context.WithTimeout(t.Context(), wait.Timeout)
	defer cancel()
	command := exec.CommandContext(ctx, suite.Binary, args...)
	command.Env, command.Dir = harness.Environment(), t.TempDir()
	text, err := command.CombinedOutput()
	suite.RefuseMarkedIDs(t, string(text), args...)
	return string(text), err == nil
}

func wantPrinted(t *testing.T, succeeds bool, line, want string) {
	t.Helper()
	if out, succeeded := printed(t, strings.Fields(line)...); succeeded != succeeds || !strings.Contains(out, want) {
		t.Errorf("holdfast %s: succeeded is %v; want %v and %q in\n%s", line, succeeded, succeeds, want, out)
	}
}

// unstarted returns a cluster whose nodes do not run yet.
func unstarted(t *testing.T, nodes int, flags ...string) *harness.Cluster {
	t.Helper()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: nodes, Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	return c
}

func TestHelpIsACommand(t *testing.T) {
	t.Parallel()
	wantPrinted(t, true, "help", "Operate a cluster:")
	wantPrinted(t, true, "help import rdb", "Usage: holdfast import rdb")
	wantPrinted(t, true, "member help", "Usage: holdfast member")
	wantPrinted(t, false, "help nonsense", "unknown command")
	wantPrinted(t, false, "status db1:8080", "--http (see holdfast status --help)")
}

func TestCommandsAtOneKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := unstarted(t, 1, "--backup-to", dir, "--backup-key-file", "none", "--backup-every", "3650d")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	n := c.Nodes[0]
	suite.MustDo(t, n, "SET", "sess:"+strings.Repeat("x", 32), `{"cookie":{"originalMaxAge":null,"path":"/"},"passport":{"user":7}}`)
	wantPrinted(t, true, "sessions detect redis://"+n.Addr, "POLICY PRESET express")
	wantPrinted(t, true, "backup "+filepath.Join(t.TempDir(), "dump.rdb")+" --from "+n.Addr, " 1 key\n")
	wantPrinted(t, true, "backups now --http "+n.HTTP, "verified")
	wantPrinted(t, true, "backups verify "+dir, "1 key, with")
	wantPrinted(t, true, "import backup "+dir+" --replace --to "+n.Addr, "1 taken")
	wantPrinted(t, true, "import redis "+n.Addr+"/0 --to "+n.Addr+"/1 --verify --match none", `no key matches "none"`)
	wantPrinted(t, false, "import redis "+n.Addr+"/0 --to "+n.Addr+"/1 --verify", "1 of 1 key\n")
}

// Both the handover and the members' figures need the broadcasts between the consoles of the nodes.
func TestMemberCommands(t *testing.T) {
	t.Parallel()
	c := unstarted(t, 3)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	asked, next := c.Nodes[0], c.Nodes[1]
	at := " --http " + asked.HTTP
	wait.For(t, func() error {
		if out, _ := printed(t, strings.Fields("member list"+at)...); strings.Count(out, " MiB") != 3 {
			return errors.New(out)
		}
		return nil
	})
	wantPrinted(t, true, "member handover "+asked.Name+at, asked.Name+" leads")
	wantPrinted(t, true, "member handover "+next.Name+at, next.Name+" leads")
	wantPrinted(t, true, "member list --json"+at, `"id": "`+next.Name+`"`)
	wantPrinted(t, false, "member remove nobody"+at, "Unknown node")
}

func TestHealthWithoutAMajority(t *testing.T) {
	t.Parallel()
	c := unstarted(t, 3)
	if err := errors.Join(c.Start(), c.Nodes[1].Kill(), c.Nodes[2].Kill()); err != nil {
		t.Fatal(err)
	}
	var out string
	wait.For(t, func() error {
		out, _ = printed(t, "health", c.Nodes[0].HTTP, "--timeout", "1m")
		if !strings.Contains(out, "no majority") {
			return errors.New(out)
		}
		return nil
	})
	if !strings.HasPrefix(out, "holdfast: not ready: ") || strings.Contains(out, "the command") {
		t.Errorf("got %s", out)
	}
}

// The line "serving" goes with the notice to systemd that the start has succeeded.
func TestTakenHTTPPortFailsTheStart(t *testing.T) {
	t.Parallel()
	n := unstarted(t, 1).Nodes[0]
	taken, err := net.Listen("tcp", n.HTTP)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	wantRefusal(t, n, "HTTP", "address already in use")
	if log := n.Log(); strings.Contains(log, "serving") {
		t.Errorf("the node has reported a start:\n%s", log)
	}
}
