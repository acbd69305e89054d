//go:build long

package e2e

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

func (s *site) awaitHealthy(t *testing.T) {
	t.Helper()
	awaitPrinted(t, "status --config "+s.client, "any 1 of the 3 voters can fail")
}

func (s *site) restart(t *testing.T, n *harness.Node, edits ...string) {
	t.Helper()
	must(t, n.Stop())
	editFile(t, s.fileOf(n), edits...)
	must(t, n.Start())
}

func TestFaultlessStartLogsNoWarning(t *testing.T) {
	s := newSite(t, 3)
	for _, n := range s.Nodes {
		must(t, n.Start())
		suite.WaitLog(t, n, "serving")
	}
	s.awaitHealthy(t) // an agent rightly warns of a node that is no member yet
	agent := startProgram(t, "agent", "--config", s.agent)
	awaitPrinted(t, "health --config "+s.agent, "")
	awaitPrinted(t, "backups now --config "+s.client, "verified")
	for _, n := range append(s.Nodes, agent) {
		for _, line := range regexp.MustCompile(`.*("WARN"|"ERROR"|holdfast recover).*`).FindAllString(n.Log(), -1) {
			t.Errorf("%s: %s", n.Name, line)
		}
	}
}

func TestCertificateLacksANode(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	n := s.Nodes[2]
	unnamed := strings.Replace(n.Addr, "127.0.0.1", "127.0.0.3", 1)
	editFile(t, s.fileOf(n), "listen "+unnamed, "tls-listen "+unnamed)
	must(t, s.Start())
	awaitPrinted(t, "status --config "+s.client, "cannot fail over to n3, because its certificate is refused for 127.0.0.3")
	awaitPrinted(t, "backup dump --config "+s.fileOf(n), "0 keys")

	need.Programs(t, "openssl")
	renew := exec.Command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "365", "-subj", "/CN=db",
		"-addext", "subjectAltName=IP:127.0.0.1,IP:127.0.0.3", "-keyout", s.path("node.key"), "-out", s.path("node.crt"))
	must(t, renew.Run())
	editFile(t, s.client, "tls-ca node.crt", "nodes "+unnamed)
	s.awaitHealthy(t)
}

func TestJoinAddedLate(t *testing.T) {
	t.Parallel()
	t.Run("one secret", func(t *testing.T) { testJoinAddedLate(t, func(*harness.Node) string { return "secret" }) })
	t.Run("a secret each", func(t *testing.T) { testJoinAddedLate(t, func(n *harness.Node) string { return n.Name + ".secret" }) })
}

func testJoinAddedLate(t *testing.T, secretOf func(*harness.Node) string) {
	s := newSite(t, 3)
	join := "join"
	for _, n := range s.Nodes {
		editFile(t, s.fileOf(n), "join", "bootstrap-expect", "tls-listen", "backup-to", "backup-key-file", "backup-every", "secret-file "+s.path(secretOf(n)))
		n.Password = "hunter2"
		join += " " + n.Bus
	}
	must(t, s.Start())
	kept := s.Nodes[0]
	suite.MustDo(t, kept, "SET", "k", "v")
	for _, n := range s.Nodes {
		s.restart(t, n, join)
	}
	for _, n := range s.Nodes {
		awaitAnswer(t, n, "status --config "+s.client, 1, "finds another cluster", "move their data directories aside")
	}

	for _, n := range s.Others(kept) {
		must(t, n.Stop())
		must(t, os.Rename(n.Dir, n.Dir+".aside"))
		editFile(t, s.fileOf(n), "secret-file "+s.path(secretOf(kept)))
	}
	must(t, s.Start())
	s.awaitHealthy(t)
	if got := suite.MustDo(t, s.Nodes[2], "GET", "k"); got != "v" {
		t.Errorf("got %v, want v", got)
	}
}

// Each line that names a host is copied, and corrected only when something has complained of it.
func TestCopiedSettingsFile(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	first, copied := s.Nodes[0], s.Nodes[1]
	for _, n := range []*harness.Node{first, copied} {
		editFile(t, s.fileOf(n), "id n1", "advertise "+first.Bus, "announce "+first.Addr)
	}
	editFile(t, s.fileOf(first), "join "+first.Bus, "bootstrap-expect 1") // a member, so that the other one gives way
	must(t, first.Start())
	must(t, first.WaitReady(wait.Timeout))
	wantRefusal(t, copied, "duplicate id", "its own --id")
	editFile(t, s.fileOf(copied), "id n2")
	wantRefusal(t, copied, `leads to node "n1"`, "remove the setting")
	editFile(t, s.fileOf(copied), "advertise")
	must(t, s.Start())
	awaitPrinted(t, "status --config "+s.client, "n1, n2 announce the same address")
	s.restart(t, copied, "announce "+copied.Addr)
	s.awaitHealthy(t)
}

func TestRootChecksAsTheService(t *testing.T) {
	t.Parallel()
	need.Root(t)
	const service = 54321
	s := newSite(t, 1)
	n := s.Nodes[0]
	must(t, s.Start())
	must(t, n.Stop())
	must(t, filepath.WalkDir(filepath.Dir(s.dir), func(path string, _ fs.DirEntry, _ error) error { return os.Chown(path, service, service) }))
	check := "check --config " + s.fileOf(n)
	for _, file := range []string{s.path("node.key"), s.fileOf(n), filepath.Join(n.Dir, "raft", "stable.db")} {
		wantPrinted(t, true, check, fmt.Sprint("as the user ", service))
		must(t, os.Chown(file, 0, 0))
		wantPrinted(t, false, check, file+": permission denied")
		must(t, os.Chown(file, service, service))
	}
}

// A wait that times out ends with the same write as that with which an idle agent keeps its registration.
func TestSlowLogLacksAnAgentsOwnWrites(t *testing.T) {
	t.Parallel()
	c := unstarted(t, 1)
	must(t, c.Start())
	agent := suite.StartAgent(t, c, 1)
	suite.MustDo(t, c.Nodes[0], "CONFIG", "SET", "slowlog-log-slower-than", "0")
	suite.MustDo(t, agent, "BLPOP", "list", "0.05")
	suite.MustDo(t, agent, "SET", "k", "v")
	if log := fmt.Sprint(suite.MustDo(t, c.Nodes[0], "SLOWLOG", "GET", "-1")); strings.Contains(log, "UNAWAIT") || !strings.Contains(log, "BLPOP") {
		t.Errorf("got %s", log)
	}
}
