package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/cluster/storage"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// recordedVersion returns the cluster version in a node's data directory.
func recordedVersion(t *testing.T, n *harness.Node) uint64 {
	t.Helper()
	id, err := storage.LoadIdentity(storage.Config{Dir: n.Dir, FS: storage.SystemFS{}}, n.Name)
	if err != nil {
		t.Fatal(err)
	}
	return id.ClusterVersion
}

// finishUpgrade ends the rollback window, as soon as the nodes have found each other.
func finishUpgrade(t *testing.T, c *harness.Cluster) {
	t.Helper()
	awaitAnswer(t, c.Nodes[0], "upgrade finish", 0, "is in force")
	waitForLatestVersion(t, c)
}

func waitForLatestVersion(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		wait.For(t, func() error {
			if version := recordedVersion(t, n); version != storage.LatestVersion {
				return fmt.Errorf("%s has recorded cluster version %d", n, version)
			}
			return nil
		})
	}
}

// wantRefusal starts a node that has to end with status 1, and with a message that contains some
// words.
func wantRefusal(t *testing.T, n *harness.Node, words ...string) {
	t.Helper()
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	status, err := n.Wait(time.Minute)
	if err != nil {
		n.Kill()
		t.Fatalf("%v; its log:\n%s", err, n.Log())
	}
	log := n.Log()
	if status != 1 {
		t.Errorf("%s ended with status %d, want 1; its log:\n%s", n.Name, status, log)
	}
	lines := strings.Split(strings.TrimSpace(log), "\n")
	sentence := lines[len(lines)-1]
	for _, word := range append(words, "holdfast: ") {
		if !strings.Contains(sentence, word) {
			t.Errorf("%s ended with %q, want %q in it", n.Name, sentence, word)
		}
	}
}
