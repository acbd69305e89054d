package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

const certificateLife = 365 * 24 * time.Hour

// site is a cluster as it is deployed: it has settings files, only TLS from a private CA, an ACL user and backups.
type site struct {
	*harness.Cluster
	dir           string
	ca            *harness.CA
	client, agent string // settings files
}

// newSite starts no process.
func newSite(t *testing.T, nodes int) *site {
	s := &site{dir: t.TempDir()}
	var err error
	s.ca, err = harness.NewCA(s.dir, "ca")
	must(t, err)
	cert, key, err := s.ca.Issue(s.path("node"), "db", certificateLife)
	must(t, err)
	users := writeText(t, s.path("users.acl"), "user operator on >p@ss/%41 ~* &* +@all\n")
	writeText(t, s.path("operator.password"), "p@ss/%41\n")
	s.Cluster = unstarted(t, nodes, "--tls-cert", cert, "--tls-key", key, "--requirepass", "hunter2", "--acl-file", users,
		"--backup-to", s.path("backups"), "--backup-key-file", "none", "--backup-every", "3650d")
	for _, n := range s.Nodes {
		lines := "tls-listen " + n.Addr + "\n"
		for pair := range slices.Chunk(n.Flags, 2) {
			lines += fmt.Sprintf("%s %q\n", strings.TrimPrefix(pair[0], "--"), pair[1])
		}
		n.Flags = []string{"--config", writeText(t, s.fileOf(n), lines)}
	}
	reach := "nodes " + strings.Join(s.Addrs(), ",") + "\nuser operator\npassword-file operator.password\ntls yes\ntls-ca ca.crt\n"
	s.client = writeText(t, s.path("client.conf"), reach)
	s.agent = writeText(t, s.path("agent.conf"), reach+"listen 127.0.0.1:0\nhttp "+suite.AgentHTTP(s.Cluster)+"\n")
	return s
}

func (s *site) path(name string) string       { return filepath.Join(s.dir, name) }
func (s *site) fileOf(n *harness.Node) string { return s.path(n.Name + ".conf") }

// startProgram starts a process that ends with the test.
func startProgram(t *testing.T, args ...string) *harness.Node {
	p := harness.NewProcess(args[0], "", t.TempDir(), suite.Binary, args...)
	must(t, p.Start())
	t.Cleanup(func() { p.Kill() })
	return p
}

// awaitPrinted repeats a command until it succeeds and prints a text.
func awaitPrinted(t *testing.T, line, want string) (out string) {
	t.Helper()
	wait.For(t, func() error {
		var succeeded bool
		out, succeeded = printed(t, strings.Fields(line)...)
		if !succeeded {
			return fmt.Errorf("holdfast %s: %s", line, out)
		}
		return lacks(out, []string{want})
	})
	return out
}

// The Redis has the same password, so a tool that sent it would get in.
func TestPasswordGoesOnlyToTheCluster(t *testing.T) {
	t.Parallel()
	c := unstarted(t, 1, "--requirepass", "hunter2")
	must(t, c.Start())
	n := c.Nodes[0]
	foreign := suite.StartRedis(t)
	conn := suite.DialNode(t, foreign)
	suite.Do(t, conn, "CONFIG", "SET", "requirepass", "hunter2")
	for _, tool := range []string{"backup dump --from", "sessions detect", "import redis --nodes " + n.Addr, "migrate check --nodes " + n.Addr + " --from"} {
		wantPrinted(t, false, tool+" redis://"+foreign.Addr+" --password hunter2", "password")
	}
	if stats := suite.Do(t, conn, "INFO", "commandstats").(string); strings.Contains(stats, "cmdstat_auth") {
		t.Errorf("the Redis has got a password:\n%s", stats)
	}
	wantPrinted(t, true, "backup dump --password hunter2 --from "+n.Addr, "0 keys")
	wantPrinted(t, true, "backup dump --password wrong --from redis://:hunter2@"+n.Addr, "0 keys")
	wantPrinted(t, false, "backup dump --from "+n.Addr, "HOLDFAST_PASSWORD")
	n.Password = "hunter2"
	suite.MustDo(t, n, "POLICY", "PRESET", "express")
	suite.MustDo(t, n, "SET", "sess:1", `{"passport":{"user":8}}`)
	awaitPrinted(t, "sessions revoke 7 --block 1m30s --password hunter2 --nodes "+n.Addr, "revoked: 0")
}

func TestBackupsTakeWhatTheyPrint(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	must(t, s.Start())
	config := " --config " + s.fileOf(s.Nodes[0])
	awaitPrinted(t, "backups now"+config, "verified")
	times := regexp.MustCompile(`\d{4}-?\d\d-?\d\dT[\d:.]+Z`).FindAllString(awaitPrinted(t, "backups list"+config, "RESTORABLE"), -1)
	if len(times) < 3 {
		t.Fatalf("got the times %q, want a name's and a window's", times)
	}
	for _, at := range times {
		wantPrinted(t, true, "backups verify --until "+at+config, "Restored")
	}
	for _, verb := range []string{"verify", "now", "list"} {
		wantPrinted(t, false, "backup "+verb+config, "holdfast backups "+verb)
	}
	wantPrinted(t, true, "backup ./verify"+config, "0 keys")
}

// The manual's restart asks the old process with the new file.
func TestNodeIsReachedWhileItsFileGetsTLS(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	file := s.fileOf(s.Nodes[0])
	secure := editFile(t, file, "tls-listen", "tls-cert", "tls-key")
	must(t, s.Start())
	writeText(t, file, edited(secure, "tls-ca "+s.ca.File))
	awaitPrinted(t, "status --config "+file, "n1")
	must(t, s.Nodes[0].Stop())
	must(t, s.Start())
	awaitPrinted(t, "status --config "+file, "n1")
}
