package e2e

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// Edits of a settings file, sound ones among them. A name alone removes its line. $D is the site's directory, $OWN a port of the old
// process, and $BUSY one of another program.
var (
	sharedEdits = []string{
		"log-format text", "max-clients 50", "max-clients 0", "commit-timeout 1m", "commit-timeout 0", "commit-timeout 3M", "nonsense 1",
		"http", "http $BUSY", "http 127.0.0.1:0", "listen $OWN", "listen $BUSY", "listen 7", "announce db:1",
		"sentinel-listen $OWN", "sentinel-listen $BUSY", "sentinel-listen 127.0.0.1:0",
		"tls-cert $D/none", "tls-cert $D/ca.crt", "tls-key", "tls-key $D", "tls-ca $D/ca.crt", "tls-ca $D/node.key",
	}
	nodeEdits = []string{
		"id", "id other", "dir $D/new/data", "dir $D/ca.crt", "dir $D/ca.crt/data", "maxmemory lots", "maxmemory 1", "maxmemory 64mb",
		"bus $BUSY", "bus $OWN", "tls-listen", "tls-listen $OWN", "bootstrap-expect 10", "max-cluster-version 1", "databases 999",
		"secret short", "secret-file $D/new/secret", "secret-file $D/none/secret", "secret-file $D/operator.password", "peer-ca $D/ca.crt",
		"acl-file $D/none", "acl-file $D/ca.crt", "backup-to $D/new/backups", "backup-keep 0", "backup-key-file",
		"backup-key-file $D/ca.crt",
		"restore-until 5", "restore-from $D/none", "console-url ftp://a", "tls yes", "election-timeout 50ms", "trailing-logs 0",
	}
	agentEdits = []string{
		"nodes", "nodes a@b", "tls no", "tls perhaps", "password p", "password-file none", "password-file", "nearest off", "requirepass p",
		"unix-socket new/socket", "unix-socket none/socket", "unix-socket ca.crt", "unix-socket new/" + strings.Repeat("x", 110),
		"listen none", "unix-socket-mode 660", "unix-socket-group no-such-group", "migrate-from ftp://a",
	}
)

func edited(settings string, edits ...string) string {
	lines := strings.Split(settings, "\n")
	for _, edit := range edits {
		name, _, hasValue := strings.Cut(edit, " ")
		lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, name+" ") })
		if hasValue {
			lines = append(lines, edit)
		}
	}
	return strings.Join(lines, "\n")
}

// editFile returns the former contents.
func editFile(t *testing.T, file string, edits ...string) string {
	before, err := os.ReadFile(file)
	must(t, err)
	writeText(t, file, edited(string(before), edits...))
	return string(before)
}

// serves waits until a process serves or has ended.
func serves(t *testing.T, p *harness.Node) bool {
	wait.Until(t, "the start has an outcome", func() bool { return !p.Running() || strings.Contains(p.Log(), "serving") })
	return p.Running()
}

func TestCheckFailsExactlyWhenTheStartDoes(t *testing.T) {
	t.Parallel()
	for role, edits := range map[string][]string{"serve": nodeEdits, "agent": agentEdits} {
		t.Run(role, func(t *testing.T) { testCheckAgainstStart(t, role, slices.Concat(edits, sharedEdits)) })
	}
}

func testCheckAgainstStart(t *testing.T, role string, all []string) {
	r := rand.New(rand.NewPCG(need.Seed(t), 0))
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	s := newSite(t, 1)
	must(t, s.Start())
	file, own := s.agent, suite.AgentHTTP(s.Cluster)
	if role == "serve" {
		file, own = s.fileOf(s.Nodes[0]), s.Nodes[0].HTTP
		must(t, s.Nodes[0].Stop())
	}
	busy, err := harness.Listen(func(net.Conn) {})
	must(t, err)
	defer busy.Close()
	places := strings.NewReplacer("$D", s.dir, "$OWN", own, "$BUSY", busy.Addr().String())
	for i := range need.Count(4, 2*len(all)) { // each edit alone, and then with another
		edits := []string{places.Replace(all[i%len(all)])}
		if i >= len(all) {
			edits = append(edits, places.Replace(all[r.IntN(len(all))]))
		}
		compareCheckWithStart(t, role, file, edits)
	}
}

// compareCheckWithStart restarts a process as the manual does, and then undoes the edits.
func compareCheckWithStart(t *testing.T, role, file string, edits []string) {
	fresh := filepath.Join(filepath.Dir(file), "new")
	must(t, os.Mkdir(fresh, 0o700))
	defer os.RemoveAll(fresh)
	old := startProgram(t, role, "--config", file)
	if !serves(t, old) {
		t.Fatal(old.Log())
	}
	defer writeText(t, file, editFile(t, file, edits...))
	out, approved := printed(t, "check", "--config", file)
	if made, _ := os.ReadDir(fresh); len(made) > 0 || !old.Running() {
		t.Errorf("%q: the check has made %v, or ended the old process", edits, made)
	}
	must(t, old.Kill())
	next := startProgram(t, role, "--config", file)
	defer next.Kill()
	dependsOnPeers := strings.Contains(out, "A new node") && strings.Contains(fmt.Sprint(edits), "restore-from")
	if started := serves(t, next); started != approved && !dependsOnPeers {
		t.Errorf("%q: the check says\n%sand the start\n%s", edits, out, next.Log())
	}
}

func TestCheckReadsTheBackupOfABootstrapper(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	file := s.fileOf(s.Nodes[0])
	editFile(t, file, "join", "restore-from "+s.path("none"))
	wantPrinted(t, false, "check --config "+file, "no scheduled backup")
	wantRefusal(t, s.Nodes[0], "no scheduled backup")
}

func TestCheckOfVariables(t *testing.T) {
	t.Parallel()
	template, _ := printed(t, "template", "agent")
	check := func(lines string) string {
		return "check --config " + writeText(t, filepath.Join(t.TempDir(), "agent.env"), template+"HOLDFAST_LISTEN=127.0.0.1:0\n"+lines)
	}
	wantPrinted(t, true, check(`HOLDFAST_NODES="a, b"`), "The agent can start")
	wantPrinted(t, false, check("export HOLDFAST_NODES=a"), "systemd ignores a line")
	wantPrinted(t, false, check("HOLDFAST_NODES=a\nHOLDFAST_PASSWORD_FILE=none"), "password-file")
}
