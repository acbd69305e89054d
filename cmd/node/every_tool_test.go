package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// tool is a command that connects to a cluster and then exits.
type tool struct {
	name, line string // the line lacks only the cluster's address
	usesHTTP   bool
}

// allTools derives the tools from the parser, and writes what they read into the shell's directory. It leaves out pre-stop, which
// runs only in a pod. source is a node with backups in that directory.
func allTools(t *testing.T, s shell, source *harness.Node) (all []tool) {
	const session = `{"cookie":{"originalMaxAge":null},"passport":{"user":7}}`
	_, err := source.Do("SET", "sess:1", session)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(s.dir, "a.json"), []byte(session), 0o600))
	must(t, os.WriteFile(filepath.Join(s.dir, "export"), fmt.Appendf(nil, `{"_id":"b","session":%q}`, session), 0o600))
	s.want(t, "backup dump --nodes "+source.Addr, 0, "")
	s.want(t, "backups now --nodes "+source.Addr, 0, "")
	arguments := map[string]string{
		"import rdb": "dump", "import mongo-dump": "export", "import backup": "backups", "import redis": source.Addr,
	}
	for _, command := range newParser(new(commands)).Model.Leaves(false) {
		name, line := command.Path(), strings.Join(shortestLine(command), " ")
		switch {
		case !hasFlag(command, "nodes"), name == "agent", name == "pre-stop":
			continue
		case arguments[name] != "":
			line = name + " " + arguments[name]
		case command.Parent.Name == "migrate":
			line += " --from " + source.Addr
		}
		all = append(all, tool{name, line, hasFlag(command, "http") || name == "health"})
	}
	return all
}

// startSource starts a node for allTools.
func startSource(t *testing.T, s shell, flags ...string) *harness.Node {
	flags = append(flags, "--backup-to", filepath.Join(s.dir, "backups"), "--backup-key-file", "none", "--backup-every", "3650d")
	return startNodes(t, harness.Config{Nodes: 1, Plain: true}, func(*harness.Node) []string { return flags }).Nodes[0]
}

// In make test, each tool meets one of the wrong ports for each of its address flags.
func TestEveryToolAtEveryWrongPortNoRace(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	sentinel, onlyTLS := fmt.Sprint("127.0.0.1:", s.base+1), fmt.Sprint("127.0.0.1:", s.base+2)
	plain := startSource(t, s, "--sentinel-listen", sentinel)
	ca, err := harness.NewCA(s.dir, "ca")
	must(t, err)
	cert, key, err := ca.Issue(filepath.Join(s.dir, "node"), "db", 24*time.Hour)
	must(t, err)
	secure := startNodes(t, harness.Config{Nodes: 1}, func(*harness.Node) []string {
		return []string{"--tls-cert", cert, "--tls-key", key, "--tls-listen", onlyTLS}
	}).Nodes[0]

	const withTLS = " --tls --tls-ca ca.crt"
	type mistake struct{ address, want string }
	everywhere := []mistake{
		{plain.Bus, "is a bus port"}, {plain.Bus + withTLS, "is a bus port"},
		{secure.Bus, "is a bus port"}, {secure.Bus + withTLS, "is a bus port"},
	}
	asClientPort := append([]mistake{
		{plain.HTTP, "is an HTTP port, but this command needs a client port"},
		{plain.HTTP + withTLS, "is an HTTP port"}, {secure.HTTP + withTLS, "is an HTTP port"},
		{onlyTLS, "requires TLS: give --tls"}, {plain.Addr + withTLS, "does not offer TLS"}, {onlyTLS + " --tls", "--tls-ca"},
	}, everywhere...)
	asHTTPPort := append([]mistake{
		{plain.Addr, "is a client port, but this command needs an HTTP port"},
		{plain.Addr + withTLS, "is a client port"}, {onlyTLS, "is a client port"}, {onlyTLS + withTLS, "is a client port"},
		{sentinel, "is a Sentinel port"}, {plain.HTTP + withTLS, "does not offer TLS"}, {secure.HTTP + " --tls", "--tls-ca"},
	}, everywhere...)

	try := func(line string, turn int, mistakes []mistake) {
		t.Helper()
		for i := range need.Count(1, len(mistakes)) {
			m := mistakes[(turn+i)%len(mistakes)]
			s.want(t, line+" "+m.address, 1, m.want)
		}
	}
	for i, tool := range allTools(t, s, plain) {
		try(tool.line+" --nodes", i, asClientPort)
		switch {
		case tool.name == "health":
			try("health", i, asHTTPPort)
		case tool.usesHTTP:
			try(tool.line+" --http", i, asHTTPPort)
		case need.IsLong || tool.name == "sessions detect": // for the others, a Sentinel tells the HTTP port as a client port does
			s.want(t, tool.line+" --nodes "+sentinel, 1, "is a Sentinel port")
		}
	}
	s.want(t, "import redis "+plain.HTTP+" --nodes "+plain.Addr, 1, plain.HTTP+" is an HTTP port")
	for _, source := range []string{plain.HTTP, plain.Bus} {
		s.want(t, "migrate check --from "+source+" --nodes "+plain.Addr, 1, "a client port")
	}
}

const usingLocal = "using the local cluster"

// upLocal starts a local cluster that ends with the test.
func upLocal(t *testing.T, s shell, variables ...string) {
	t.Cleanup(func() { s.want(t, "local down", 0, "") })
	s.with(variables...).want(t, "local up", 0, "")
}

func TestEveryToolFindsTheLocalClusterNoRace(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	tools := allTools(t, s, startSource(t, s))
	tools = slices.DeleteFunc(tools, func(tool tool) bool { return tool.name == "drill" }) // it has no default address
	upLocal(t, s, "HOLDFAST_REQUIREPASS=hunter2")
	s = s.with("HOLDFAST_BASE=") // the tools learn the ports and the password from the directory
	for _, tool := range tools {
		o := s.run(t, strings.Fields(tool.line)...)
		givesVerdict := tool.name == "health" || tool.name == "may-stop"
		switch {
		case givesVerdict && (o.status == 0 || strings.Contains(o.stderr, usingLocal)):
			t.Errorf("%s has used the local cluster: %+v", tool.name, o)
		case givesVerdict:
			line := tool.line + " --password hunter2 " + regexp.MustCompile(`--nodes 127\S+`).FindString(o.stderr)
			wait.Until(t, line+" to succeed", func() bool { return s.run(t, strings.Fields(line)...).status == 0 })
		case strings.Count(o.stderr, usingLocal) != 1, regexp.MustCompile(`NOAUTH|WRONGPASS|connect to|hunter2`).MatchString(o.stderr):
			t.Errorf("%s has not reached the local cluster: %+v", tool.name, o)
		}
	}
}

func TestLocalClusterOnlyReplacesARefusingDefaultNoRace(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.want(t, "backup missing/dump", 1, "missing: no such file")
	s.want(t, "backup dump", 1, "start one on this machine with: ")
	upLocal(t, s)

	wantNoFallback := func(s shell, line string, status int) {
		t.Helper()
		if o := s.want(t, line, status, ""); strings.Contains(o.stderr, "local cluster") {
			t.Errorf("%s with %q: %s", line, s.env[len(s.env)-1], o.stderr)
		}
	}
	file := tempFile(t, "nodes "+s.defaultAddress)
	for _, line := range []string{"status --http " + s.defaultAddress, "status --config " + file, "backup dump --nodes=", "backup dump --config="} {
		wantNoFallback(s, line, 1)
	}
	wantNoFallback(s.with("HOLDFAST_NODES="+s.defaultAddress), "status", 1)
	wantNoFallback(s.with("HOLDFAST_FROM="+s.defaultAddress), "backup dump", 1)
	wantNoFallback(s.with(fmt.Sprint(defaultVariable, "=127.0.0.1:", s.base+1)), "backup dump", 0)
	wantNoFallback(s.with("HOLDFAST_DIR=other"), "status", 1)

	s.want(t, "local kill 1", 0, "")
	if o := s.want(t, "member list --json", 0, usingLocal); !json.Valid([]byte(o.stdout)) {
		t.Errorf("the output is no JSON: %s", o.stdout)
	}
	s.want(t, "local kill 2", 0, "")
	s.want(t, "local kill 3", 0, "")
	_, up, _ := strings.Cut(s.want(t, "backup dump", 1, "start the stopped cluster").stderr, "with: ")
	s.want(t, strings.Join(strings.Fields(up)[1:], " "), 0, "")
}

func TestStatusSaysHowANodeGetsItsHTTPPortNoRace(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s = s.with(fmt.Sprint(defaultVariable, "=127.0.0.1:", s.base+1)) // reserved, but free
	_, flags, _ := strings.Cut(s.want(t, "status", 1, "as in: holdfast --http").stderr, "as in: holdfast")
	path, err := binary()
	must(t, err)
	node := harness.NewProcess("node", "", s.dir, path, strings.Fields(flags)...)
	node.Env = []string{"HOLDFAST_DIR=" + filepath.Join(s.dir, "node-data"), fmt.Sprint("HOLDFAST_LISTEN=127.0.0.1:", s.base+2)}
	must(t, node.Start())
	defer node.Kill()
	wait.Until(t, "status to succeed", func() bool { return s.run(t, "status").status == 0 })
}
