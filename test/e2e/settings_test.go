package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

func writeText(t *testing.T, file, contents string) string {
	t.Helper()
	if err := os.WriteFile(file, []byte(contents), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func clusterOf(t *testing.T, config harness.Config) *harness.Cluster {
	t.Helper()
	config.Dir = t.TempDir()
	c, err := harness.New(config)
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantReplyError checks that a command fails with a code, on a connection without a password.
func wantReplyError(t *testing.T, n *harness.Node, code string, args ...string) {
	t.Helper()
	conn, err := harness.Dial(n.Addr)
	must(t, err)
	defer conn.Close()
	if _, err := conn.Do(args...); err == nil || !strings.HasPrefix(err.Error(), code) {
		t.Errorf("%s: %v: got %v, want %s", n, args, err, code)
	}
}

// A directory that this release has made is never taken for the previous release's, even if its first start failed.
func TestFailedFirstStartIsNoUpgrade(t *testing.T) {
	t.Parallel()
	file := writeText(t, filepath.Join(t.TempDir(), "holdfast.conf"), "requirepass hunter2")
	c := clusterOf(t, harness.Config{Binary: suite.Binary, Nodes: 1, Flags: []string{"--config", file}})
	n := c.Nodes[0]
	n.Env = []string{"HOLDFAST_REQUIREPASS="}
	wantRefusal(t, n.With("--bus", n.Addr), "in use")
	must(t, c.Start())
	wantReplyError(t, n, "NOAUTH", "GET", "k")
}

// The file's users are in force before the first command, also at a node without the file, and are never loaded again.
func TestACLFileOfNewCluster(t *testing.T) {
	t.Parallel()
	for name, withFile := range map[string][]int{"at every node": {0, 1, 2}, "not at the bootstrapper": {2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := writeText(t, filepath.Join(t.TempDir(), "users.acl"), "\ufeffuser default off\r\nuser admin on >hunter2 ~* +@all\r\nuser shop on >a\r\n")
			c := clusterOf(t, harness.Config{Binary: suite.Binary, Flags: []string{"--auth-timeout", "10m"}}) // early connections outlast the bootstrap
			for _, i := range withFile {
				c.Nodes[i].Flags = append(c.Nodes[i].Flags, "--acl-file", file)
			}
			early, last := []*harness.Conn{}, c.Nodes[2]
			for _, n := range []*harness.Node{c.Nodes[0], last} {
				must(t, n.Start())
				suite.WaitLog(t, n, "serving")
				early = append(early, suite.DialNode(t, n))
			}
			wantReplyError(t, last, "NOAUTH", "PING")
			for _, conn := range early {
				must(t, conn.Send("GET", "k"))
			}
			must(t, c.Start())
			for _, conn := range early {
				if reply, err := conn.Receive(); err == nil {
					t.Errorf("a read from before the bootstrap got %v", reply)
				}
				if _, err := conn.Do("SET", "k", "v"); err == nil || !strings.HasPrefix(err.Error(), "NOAUTH") {
					t.Errorf("a connection from before the bootstrap: got %v, want NOAUTH", err)
				}
			}
			asAdmin := func(args ...string) any {
				conn := suite.DialNode(t, last)
				suite.Do(t, conn, "AUTH", "admin", "hunter2")
				return suite.Do(t, conn, args...)
			}
			asAdmin("ACL", "DELUSER", "shop")
			for _, n := range c.Nodes {
				wantReplyError(t, n, "NOAUTH", "GET", "k")
			}
			for _, n := range c.Nodes {
				must(t, n.Kill())
			}
			must(t, c.Start())
			suite.WaitLog(t, last, "the ACL file differs")
			if user := asAdmin("ACL", "GETUSER", "shop"); user != nil {
				t.Errorf("the restart has loaded the file again: %v", user)
			}
			if asAdmin("ACL", "LOAD"); asAdmin("ACL", "GETUSER", "shop") == nil {
				t.Error("ACL LOAD has not loaded the file")
			}
		})
	}
}

// A missing or faulty ACL file does not stop a node with data, but a faulty one stops a new node.
func TestUnusableACLFile(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users.acl")
	c := clusterOf(t, harness.Config{Binary: suite.Binary, Nodes: 1, Flags: []string{"--acl-file", file}})
	n := c.Nodes[0]
	must(t, c.Start())
	suite.WaitLog(t, n, "the ACL file is missing")
	must(t, n.Stop())
	writeText(t, file, "")
	must(t, c.Start())
	suite.WaitLog(t, n, "the ACL file has no users")
	must(t, n.Stop())
	writeText(t, file, "user default on hunter2")
	must(t, c.Start())
	suite.WaitLog(t, n, "the ACL file cannot be read")
	must(t, n.Stop())
	wantRefusal(t, n.With("--dir", t.TempDir()), "users.acl:1: rule 2")
	if strings.Contains(n.Log(), "hunter2") {
		t.Errorf("the password is in the log:\n%s", n.Log())
	}
}
