package e2e

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// runTool returns what a command of a binary prints, and fails the test unless that ends with an exit status.
func runTool(t *testing.T, binary string, status int, args ...string) string {
	t.Helper()
	command := exec.Command(binary, args...)
	command.Env = harness.Environment()
	out, _ := command.CombinedOutput()
	if got := command.ProcessState.ExitCode(); got != status {
		t.Fatalf("%v: exit status %d, want %d: %s", args, got, status, out)
	}
	return string(out)
}

// The status and holdfast upgrade name what earlier releases have left behind, and each remedy ends its warning.
func TestStepsAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(lines ...string) {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const blog, shop = "user blog on >b ~blog:* &blog:* +@all -@dangerous +info -scan", "user shop on >s ~* +@all -@dangerous"
	write(blog+" (+scan|confined)", shop, "user admin on >a ~admin:* +@all")
	c := newSingleNode(t, suite.Binary, "--acl-file", file)
	conn, n := startSingleNode(t, c), c.Nodes[0]
	do := func(line string) { suite.Do(t, conn, strings.Fields(line)...) }
	wantDone := func() {
		t.Helper()
		awaitAnswer(t, n, "status", 0, "Healthy")
		awaitAnswer(t, n, "upgrade", 0, "Nothing is left to do.")
	}
	wantStep := func(cause string, texts ...string) {
		t.Helper()
		awaitAnswer(t, n, "upgrade", 0, append(texts, "Left to do:")...)
		awaitAnswer(t, n, "status", 0, texts...)
		awaitMetrics(t, n, `cause="`+cause+`"`)
	}
	wantDone() // a new cluster does not wait

	write(blog, shop+" +flushdb")
	wantStep("acl_file_differs", `The ACL file of n1 is not in force: it differs from the cluster for "blog", "shop"`, `deletes or resets "admin"`)
	do("ACL LOAD")
	wantStep("acl_rule_unsafe", `CLIENT TRACKING: "blog"`, `log everybody out: "shop"`)
	write(blog+" (+scan|confined)", shop+" (+flushdb db=1) >hush-hush +nonsense")
	wantStep("acl_file_differs", "cannot be loaded", "users.acl:2")
	if out := runTool(t, suite.Binary, 0, "status", "--json", "--http", n.HTTP); strings.Contains(out, "hush-hush") {
		t.Errorf("the status shows a password: %s", out)
	}
	write(blog+" (+scan|confined)", shop+" (+flushdb db=1)")
	do("ACL LOAD")
	wantDone()

	for i := range 7 {
		do(fmt.Sprint("ACL SETUSER issued", i))
	}
	awaitAnswer(t, n, "status", 0, "Healthy", `it lacks "issued0"`, "and 2 more")
	do("ACL LOAD")

	do("POLICY PRESET express")
	do("POLICY SET sess: ANONYMOUS evict")
	do("POLICY SET sealed: FENCE 10m,all")
	wantStep("policy_unsafe", "POLICY SET sess: ANONYMOUS unread", "POLICY SET sess: ACCEPT evicts-all", "sealed: has a FENCE with the option all but no SHAPE")
	do("POLICY SET sealed: SHAPE [0-9a-f]{32}")
	do("POLICY SET sess: ACCEPT evicts-all")
	wantDone()
	do("POLICY DEL sess: ACCEPT")
	wantStep("policy_unsafe", "ANONYMOUS evict")
	do("POLICY SET sess: ANONYMOUS unread")
	wantDone()

	handler, err := os.ReadFile(filepath.Join(harness.Root(), "examples", "php", "SessionHandler.php"))
	if err != nil {
		t.Fatal(err)
	}
	script := unlockScript(string(handler))
	suite.Do(t, conn, "EVAL", script, "2", "lock", "session", "token")
	wantDone()
	suite.Do(t, conn, "EVAL", strings.TrimSuffix(script, " or 0"), "2", "lock", "session", "token")
	wantStep("recipe_outdated", "SessionHandler.php of release 0.5.0")
}

// unlockScript returns the Lua script in the source of PHP's session handler, as PHP reads it.
func unlockScript(handler string) string {
	const indent = "\n        "
	_, rest, _ := strings.Cut(handler, "<<<'LUA'"+indent)
	script, _, _ := strings.Cut(rest, indent+"LUA;")
	return strings.ReplaceAll(script, indent, "\n")
}

// Loading a file whose user default has no password would open a cluster that has one.
func TestAdviceKeepsThePassword(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users.acl")
	const open = "user default on nopass ~* &* +@all\n"
	if err := os.WriteFile(file, []byte(open), 0o600); err != nil {
		t.Fatal(err)
	}
	n := suite.Start(t, "--acl-file", file, "--requirepass", "secret").Nodes[0]
	awaitAnswer(t, n, "upgrade --password secret", 0, "Nothing is left to do.")
	if err := os.WriteFile(file, []byte(open+"user new on >n\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	awaitAnswer(t, n, "upgrade --password secret", 0, "The ACL file of n1, n2, n3 is not in force", "give the user default a password in it")
}

func TestOlderToolSaysSo(t *testing.T) {
	t.Parallel()
	c := newSingleNode(t, suite.Binary)
	suite.Do(t, startSingleNode(t, c), "SET", "k", "v")
	n := c.Nodes[0]
	own := strings.Fields(runTool(t, suite.Binary, 0, "version"))[1]
	newer := "9" + own[1:]
	for _, line := range []string{
		"status --http %[2]s",
		"backup " + filepath.Join(t.TempDir(), "b.rdb") + " --from redis://%[1]s",
		"import rdb %[3]s --to redis://%[1]s",
		"drill --nodes %[1]s --for 1s",
	} {
		for release, warnings := range map[string]int{own: 0, newer: 1} {
			file := filepath.Join(t.TempDir(), "dump.rdb")
			runTool(t, suite.Binary, 0, "backup", file, "--from", "redis://"+n.Addr)
			args := fmt.Sprintf(line, claiming(t, n.Addr, own, release), claiming(t, n.HTTP, own, release), file)
			command := exec.Command(suite.Binary, strings.Fields(args)...)
			command.Env = harness.Environment()
			out, _ := command.CombinedOutput()
			if got := strings.Count(string(out), "older than the cluster"); got != warnings {
				t.Errorf("%s at a node of %s warns %d times: %s", args, release, got, out)
			}
		}
	}
}

// claiming returns the address of a proxy that replaces one release number in a server's answers by another. It garbles a
// tool's request for TLS, because it has to read the answers.
func claiming(t *testing.T, server, own, other string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	relay := func(to, from net.Conn, change *strings.Replacer) {
		var err error
		for buffer := make([]byte, 1<<20); err == nil; {
			var size int
			size, err = from.Read(buffer)
			io.WriteString(to, change.Replace(string(buffer[:size])))
		}
	}
	serve := func(client net.Conn) {
		defer client.Close()
		upstream, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		go func() {
			relay(upstream, client, strings.NewReplacer("starttls", "whatever", "Upgrade: TLS", "Upgrade: XYZ"))
			upstream.Close()
		}()
		relay(client, upstream, strings.NewReplacer(own, other))
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go serve(client)
		}
	}()
	return listener.Addr().String()
}
