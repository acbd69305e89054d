//go:build long

package hostile

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"holdfast/test/kit/harness"
)

// restart kills all nodes at once and starts them again: first from their logs, so that they run all
// scripts again, and then from snapshots. They have the same state each time.
func (a *arena) restart(t *testing.T, scripts time.Duration) {
	a.load.Stop()
	if findings, err := a.load.Verify(a.Nodes[0].Addr); err != nil || findings.Bad() {
		t.Errorf("other clients: %v, %v", findings, err)
	}
	before := a.digest(t)
	for _, from := range []string{"logs", "snapshots"} {
		for _, n := range a.Nodes {
			if from == "snapshots" {
				if _, err := n.Do("SAVE"); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, n := range a.Nodes {
			if err := n.Kill(); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		for _, n := range a.Nodes {
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
		}
		if err := a.WaitReady(time.Duration(a.slack)*scripts + serveTimeout); err != nil { // the scripts may take as long as before
			t.Fatalf("started from %s: %v", from, err)
		}
		t.Logf("started from %s in %v", from, time.Since(began).Round(time.Millisecond))
		if after := a.digest(t); after != before {
			t.Errorf("started from %s: the digest is %s, before it was %s", from, after, before)
		}
	}
	if err := a.startClients(); err != nil {
		t.Fatal(err)
	}
}

// digest returns the digest of all nodes. If they differ, it names the attacks that have divided them.
func (a *arena) digest(t *testing.T) string {
	if err := a.Agree(); err != nil {
		t.Error(errors.Join(err, a.divided()))
	}
	digest, err := a.Nodes[0].Do("DEBUG", "DIGEST")
	if err != nil {
		t.Error(err)
	}
	return fmt.Sprint(digest)
}

// divided compares the keys that the attacks have written.
func (a *arena) divided() error {
	var all []error
	for _, family := range families {
		for _, attack := range family.attacks {
			seen := map[string]bool{}
			for _, n := range a.Nodes {
				value, err := own(n, attack.key())
				if err != nil {
					return err
				}
				seen[value] = true
			}
			if len(seen) > 1 {
				all = append(all, fmt.Errorf("%q has divided the nodes", attack.name))
			}
		}
	}
	return errors.Join(all...)
}

// own returns the value of a key in the node's own memory.
func own(n *harness.Node, key string) (string, error) {
	conn, err := n.Dial()
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if _, err := conn.Do("READONLY"); err != nil {
		return "", err
	}
	value, err := conn.Do("DUMP", key)
	return fmt.Sprint(value), err
}
