//go:build long

package attack

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/cluster/peertls"
	"holdfast/test/internal/loadgen"
	"holdfast/test/kit/harness"
)

// replaced runs steps at one node after the other, while clients use all nodes. A step replaces a file
// of a node. No client sees an error.
func replaced(t *testing.T, c *harness.Cluster, steps ...func(n *harness.Node) error) {
	t.Helper()
	load := loadgen.Start(c.Addrs(), loadgen.Options{Clients: 12})
	defer load.Stop()
	for i, step := range steps {
		for _, n := range c.Nodes {
			read := strings.Count(n.Log(), "files read again")
			if err := step(n); err != nil {
				t.Fatal(err)
			}
			for deadline := time.Now().Add(20 * time.Second); strings.Count(n.Log(), "files read again") == read; time.Sleep(20 * time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatalf("step %d: %s has not read its files again", i+1, n.Name)
				}
			}
		}
		for _, n := range c.Nodes {
			if err := n.WaitReady(20 * time.Second); err != nil { // one probe fails if a quorum round takes an election timeout
				t.Errorf("step %d: %s: %v", i+1, n.Name, err)
			}
		}
	}
	load.Stop()
	findings := load.Findings()
	if findings.Bad() || findings.Writes == 0 {
		t.Errorf("the clients have found: %v", findings)
	}
	t.Logf("%v", findings)
}

// replace gives a file a new content at once.
func replace(path, content string) error {
	return errors.Join(os.WriteFile(path+".new", []byte(content), 0o600), os.Rename(path+".new", path))
}

// A secret is replaced while clients go on. Afterwards the old one opens nothing.
func TestReplaceSecret(t *testing.T) {
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name+".secret") }
	before, after := peertls.NewSecret(), peertls.NewSecret()
	c, a := start(t, dir, func(name string) []string {
		if err := replace(file(name), before); err != nil {
			t.Fatal(err)
		}
		return []string{"--secret-file", file(name)}
	})
	a.try(t, "the old secret, before", TLS(fromSecret(t, before)), Attempts[:harmless], true)
	write := func(secrets ...string) func(*harness.Node) error {
		return func(n *harness.Node) error { return replace(file(n.Name), strings.Join(secrets, "\n")+"\n") }
	}
	replaced(t, c, write(before, after), write(after, before), write(after))
	a.try(t, "the old secret, after", TLS(fromSecret(t, before)), Attempts, false)

	// A node that comes back with the old secret learns what is wrong.
	late := c.Nodes[2]
	if err := errors.Join(late.Stop(), replace(file(late.Name), before), late.Start()); err != nil {
		t.Fatal(err)
	}
	wantState(t, late, "both need the same secret")
	if err := replace(file(late.Name), after); err != nil { // no restart
		t.Fatal(err)
	}
	if err := errors.Join(late.WaitReady(20*time.Second), c.Agree()); err != nil {
		t.Error(err)
	}
}

// wantState waits until /readyz says why a node is not ready.
func wantState(t *testing.T, n *harness.Node, want string) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		err := n.Ready()
		if err != nil && strings.Contains(err.Error(), want) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v, want %q", n.Name, err, want)
		}
	}
}

// Certificates and their CA are replaced while clients go on. Afterwards the old CA opens nothing.
func TestReplaceCertificates(t *testing.T) {
	dir := t.TempDir()
	var authorities [2]*harness.CA
	var trust [2]string
	for i := range authorities {
		ca, err := harness.NewCA(dir, fmt.Sprint("ca", i))
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(ca.File)
		if err != nil {
			t.Fatal(err)
		}
		authorities[i], trust[i] = ca, string(text)
	}
	trusted := func(name string) string { return filepath.Join(dir, name+".ca") }
	issue := func(ca *harness.CA) func(*harness.Node) error {
		return func(n *harness.Node) error {
			_, _, err := ca.Issue(filepath.Join(dir, n.Name), n.Name, time.Hour)
			return err
		}
	}
	accept := func(cas string) func(*harness.Node) error {
		return func(n *harness.Node) error { return replace(trusted(n.Name), cas) }
	}
	c, a := start(t, dir, func(name string) []string {
		n := &harness.Node{Name: name}
		if err := errors.Join(issue(authorities[0])(n), accept(trust[0])(n)); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, name)
		return []string{"--peer-cert", path + ".crt", "--peer-key", path + ".key", "--peer-ca", trusted(name)}
	})
	replaced(t, c, accept(trust[0]+trust[1]), issue(authorities[1]), accept(trust[1]))
	for i, ca := range authorities {
		shown, err := load(ca, filepath.Join(dir, "stranger"))
		if err != nil {
			t.Fatal(err)
		}
		a.try(t, fmt.Sprintf("CA %d", i+1), TLS(shown), Attempts[:harmless], i == 1)
	}
}
