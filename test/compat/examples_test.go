//go:build long

package compat

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Each example runs as its README says: it uses an agent. Logins still work while one node after the
// other is killed.
func TestExamples(t *testing.T) {
	t.Parallel()
	for _, example := range []struct {
		name     string
		password string // of the cluster
		ttl      int64  // length of a session in seconds
	}{
		{"express-login", "", 30 * 60},
		{"express-legacy", "secret", 60},
	} {
		t.Run(example.name, func(t *testing.T) {
			c := suite.Start(t, "--requirepass", example.password)
			for _, n := range c.Nodes {
				n.Password = example.password
			}
			agent := suite.StartAgent(t, c, 1, "--password", example.password)
			agent.Password = example.password
			app := startExample(t, example.name, agent)

			b := suite.NewBrowser(t)
			b.Submit(app+"/login", "user=ada&password=wrong", http.StatusUnauthorized)
			b.Submit(app+"/login", "user=ada", http.StatusUnauthorized)
			b.Submit(app+"/login", "user=nobody", http.StatusUnauthorized)
			b.Submit(app+"/login", "user=ada&password=lovelace", http.StatusOK)
			visits := 1 // after logging in
			var visited time.Time
			killEach(t, c, func() {
				visits, visited = visits+1, time.Now()
				b.Sees(app, "Hello ada", fmt.Sprintf("since you logged in: <b>%d</b>", visits))
			})

			keys := suite.MustDo(t, agent, "KEYS", "*").([]any)
			if len(keys) != 1 {
				t.Fatalf("keys %v, want that of the session", keys)
			}
			if ttl := suite.MustDo(t, agent, "TTL", keys[0].(string)).(int64); ttl > example.ttl || ttl < example.ttl-20-int64(time.Since(visited).Seconds()) {
				t.Errorf("the session lasts for %d s, want %d", ttl, example.ttl)
			}
			b.Submit(app+"/logout", "", http.StatusOK)
			b.Sees(app, "Log in")
			if keys := suite.MustDo(t, agent, "DBSIZE"); keys != int64(0) {
				t.Errorf("%v keys after the logout", keys)
			}
			suite.Agree(t, c)
		})
	}
}

// killEach kills one node after the other, and starts it again. So it also kills the node that an agent uses.
// Meanwhile it calls visit: 48 times in all.
func killEach(t *testing.T, c *harness.Cluster, visit func()) {
	t.Helper()
	for _, n := range c.Nodes {
		killed := make(chan error, 1)
		go func() { killed <- n.Kill() }()
		for range 15 {
			visit()
		}
		if err := <-killed; err != nil {
			t.Fatal(err)
		}
		visit()
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
}

// exampleSecret signs the cookies of all instances.
const exampleSecret = "of all instances"

// startExample starts an example that uses an agent or a node, and returns its address.
func startExample(t *testing.T, name string, store *harness.Node) string {
	t.Helper()
	need.NodeModules(t, filepath.Join(harness.Root(), "examples", name))
	command := exec.CommandContext(t.Context(), "node", "app.js")
	command.Dir = filepath.Join(harness.Root(), "examples", name)
	address := "redis://" + store.Addr
	if store.Password != "" {
		address = "redis://default:" + store.Password + "@" + store.Addr
	}
	command.Env = append(os.Environ(), "PORT=0", "SESSION_SECRET="+exampleSecret, "REDIS_URL="+address)
	command.SysProcAttr = harness.EndWith(syscall.SIGKILL)
	var errors strings.Builder
	command.Stderr = &errors
	out, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		command.Wait()
		if t.Failed() {
			t.Logf("%s at %s:\n%s", name, store.Name, errors.String())
		}
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	page, _, _ := strings.Cut(strings.TrimSpace(line), " ")
	if err != nil || !strings.HasPrefix(page, "http://") {
		t.Fatalf("%s says %q, %v", name, line, err)
	}
	return page
}
