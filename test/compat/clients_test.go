//go:build long

package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// The scripts in test/internal/clients use clients of Node.js as applications do. They kill nodes of the
// cluster meanwhile.
func TestNodeClients(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	for _, script := range clientScripts(t) {
		if name := filepath.Base(script); name != passwordScript && name != tlsScript {
			t.Run(filepath.Base(script), func(t *testing.T) { runScript(t, c, script) })
		}
	}
}

// These need a cluster with other settings.
const (
	passwordScript = "password.test.js"
	tlsScript      = "tls.test.js" // see TestTLSClients
)

func TestNodeClientsPassword(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--requirepass", "secret")
	for _, n := range c.Nodes {
		n.Password = "secret"
	}
	runScript(t, c, filepath.Join(suite.ClientsDir(), passwordScript))
}

func clientScripts(t *testing.T) []string {
	found, err := filepath.Glob(filepath.Join(suite.ClientsDir(), "*.test.js"))
	if err != nil || len(found) == 0 {
		t.Fatalf("no scripts in %s: %v", suite.ClientsDir(), err)
	}
	return found
}

// summary matches the end of the output of Node's test runner if tests ran and none failed.
var summary = regexp.MustCompile(`(?m)^# pass [1-9]\d*\n# fail 0\n# cancelled 0\n# skipped 0\n# todo 0$`)

// runScript runs one file of tests, with more variables in its environment. All must pass, and the
// nodes must agree afterwards.
func runScript(t *testing.T, c *harness.Cluster, script string, env ...string) {
	t.Helper()
	need.NodeModules(t, suite.ClientsDir())
	begun := time.Now()
	breaks := httptest.NewServer(breaker(c))
	defer breaks.Close()
	command := exec.CommandContext(t.Context(), "node", "--test-reporter=tap", script)
	command.Dir = filepath.Dir(script)
	command.Env = append(os.Environ(), "NODES="+strings.Join(c.Addrs(), ","), "CONTROL="+breaks.URL)
	command.Env = append(command.Env, env...)
	command.SysProcAttr = harness.EndWith(syscall.SIGKILL)
	timeout := time.AfterFunc(2*time.Minute, func() { command.Cancel() })
	defer timeout.Stop()
	out, err := command.CombinedOutput()
	if err != nil || !summary.Match(out) {
		t.Errorf("%s, after %v: %v\n%s", script, time.Since(begun), err, out)
	}
	if err := c.Start(); err != nil { // after a failure, a node may still be dead
		t.Fatal(err)
	}
	suite.Agree(t, c)
}

// breaker is an HTTP server for the scripts. GET /leader returns the number of the leader. POST
// /kill/I kills a node, and POST /start/I starts it; they answer when that is done.
func breaker(c *harness.Cluster) http.Handler {
	node := func(do func(*harness.Node) error) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			i, err := strconv.Atoi(r.PathValue("node"))
			if err == nil {
				err = do(c.Nodes[i])
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /kill/{node}", node((*harness.Node).Kill))
	mux.HandleFunc("POST /start/{node}", node(func(n *harness.Node) error {
		if err := n.Start(); err != nil {
			return err
		}
		return n.WaitReady(20 * time.Second)
	}))
	mux.HandleFunc("GET /leader", func(w http.ResponseWriter, r *http.Request) {
		leader, err := c.Leader()
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		for i, n := range c.Nodes {
			if n == leader {
				fmt.Fprint(w, i)
			}
		}
	})
	return mux
}
