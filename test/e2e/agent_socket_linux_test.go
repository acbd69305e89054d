package e2e

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/account"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// The ids of two users without accounts. Each has a group with the same number.
const (
	applicationID = 61001
	strangerID    = 61002
)

func needRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can act as other users")
	}
}

// dialAs connects to a TCP address or a Unix socket as another user and group.
func dialAs(id int, address string) (nc net.Conn, err error) {
	err = account.Run(account.ID(id), func() (err error) {
		nc, err = dialAny(address)
		return err
	})
	return nc, err
}

func (s *service) connectAs(id int) *harness.Conn {
	s.t.Helper()
	nc, err := dialAs(id, s.socket)
	must(s.t, err)
	s.t.Cleanup(func() { nc.Close() })
	return harness.NewConn(nc)
}

func (s *service) wantDenied(id int) {
	s.t.Helper()
	if _, err := dialAs(id, s.socket); !errors.Is(err, syscall.EACCES) {
		s.t.Fatalf("user %d connects with %v, want a denial", id, err)
	}
}

func TestAgentAdmitsOnlyItsGroup(t *testing.T) {
	t.Parallel()
	needRoot(t)
	s := startService(t)
	must(t, os.Chmod(filepath.Dir(s.socket), 0o755))
	s.restart("LOCAL_USERS=all")
	tcp, stranger := s.dial(s.Addr, "GET k"), s.connectAs(strangerID)
	s.want(stranger, "GET k", "<nil>")
	must(t, s.Stop())
	waiting := s.connectAs(strangerID)
	s.start("LOCAL_USERS=", "LISTEN=none", "AGENT_SENTINEL_LISTEN=", "UNIX_SOCKET_GROUP=61001")
	for _, c := range []*harness.Conn{tcp, stranger, waiting} {
		s.want(c, "GET k", "closed")
	}
	s.wantRefused(s.Addr, s.sentinel)
	s.wantDenied(strangerID)
	must(t, s.WaitReady(wait.Timeout))

	application := s.connectAs(applicationID)
	s.want(application, "SENTINEL MASTERS", "[]")
	must(t, s.Stop())
	waiting = s.connectAs(applicationID)
	must(t, os.Chmod(s.socket, 0o666))
	s.start()
	s.want(application, "SET k v", "OK")
	s.want(waiting, "GET k", "v")
	s.wantDenied(strangerID)

	s.restart("UNIX_SOCKET_GROUP=61002")
	s.want(application, "GET k", "closed")
	s.wantDenied(applicationID)
	member := s.connectAs(strangerID)
	s.want(member, "GET k", "v")
	s.restart("UNIX_SOCKET_MODE=600")
	s.want(member, "GET k", "closed")
	s.wantDenied(strangerID)

	owner := s.dial(s.socket, "GET k")
	s.restart("UNIX_SOCKET_MODE=", "UNIX_SOCKET_GROUP=")
	s.want(owner, "GET k", "v")
	s.want(s.connectAs(applicationID), "GET k", "DENIED")
}

func TestAgentNeedsMembershipOfItsGroup(t *testing.T) {
	t.Parallel()
	needRoot(t)
	dir, err := os.MkdirTemp("", "") // the path of a socket has to be short
	must(t, err)
	defer os.RemoveAll(dir)
	must(t, os.Chmod(dir, 0o777))
	binary, err := os.ReadFile(suite.Binary) // another user may be unable to reach the original
	must(t, err)
	file, socket := filepath.Join(dir, "agent.conf"), filepath.Join(dir, "socket")
	syscall.ForkLock.RLock() // a child that inherited the open file would make it busy
	err = os.WriteFile(filepath.Join(dir, "holdfast"), binary, 0o755)
	syscall.ForkLock.RUnlock()
	must(t, err)
	node := clusterOf(t, harness.Config{Binary: suite.Binary, Nodes: 1}).Nodes[0]
	must(t, os.WriteFile(file, []byte("nodes "+node.Addr+"\nlisten none\nunix-socket-group 61001\nunix-socket "+socket), 0o644))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	command := func(role string, groups ...uint32) *exec.Cmd {
		cmd := exec.CommandContext(ctx, filepath.Join(dir, "holdfast"), role, "--config", file)
		cmd.Env = harness.Environment()
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 61000, Gid: 61000, Groups: groups}}
		return cmd
	}
	for _, role := range []string{"check", "agent"} {
		if out, err := command(role).CombinedOutput(); err == nil || !strings.Contains(string(out), "SupplementaryGroups=") {
			t.Errorf("%s without the group: %v: %s", role, err, out)
		}
	}
	if _, err := os.Lstat(socket); err == nil {
		t.Error("the failed start has left its socket")
	}
	if out, err := command("check", applicationID).CombinedOutput(); err != nil {
		t.Errorf("check with the group: %v: %s", err, out)
	}
	agent := command("agent", applicationID)
	must(t, agent.Start())
	defer agent.Wait()
	defer cancel()
	wait.Until(t, "the application connects", func() bool {
		if _, err := dialAs(strangerID, socket); err == nil {
			t.Fatal("a stranger has connected during the start")
		}
		c, err := dialAs(applicationID, socket)
		return err == nil && c.Close() == nil
	})
}
