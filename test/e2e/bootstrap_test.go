//go:build long

package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// newCluster makes a cluster. It starts no process.
func newCluster(t *testing.T, nodes int, flags ...string) *harness.Cluster {
	t.Helper()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: nodes, Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	return c
}

// A cluster forms once, in whatever order its nodes start and however late they are. Later it can
// start in any order.
func TestBootstrapInAnyOrder(t *testing.T) {
	t.Parallel()
	seed := need.Seed(t)
	t.Logf("seed %d", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	c := newCluster(t, 3)
	clusterID := ""
	for round := range 4 {
		for i, k := range dice.Perm(3) {
			if i > 0 {
				time.Sleep(time.Duration(dice.IntN(1500)) * time.Millisecond)
			}
			if err := c.Nodes[k].Start(); err != nil {
				t.Fatal(err)
			}
			if round == 0 && i == 1 { // two of three nodes must not begin without the third
				suite.WaitLog(t, c.Nodes[k], "found 2 of 3")
				time.Sleep(time.Second)
				wait.For(t, func() error { // the reason is that of the last probe, which may have timed out
					err := c.Nodes[k].Ready()
					if err == nil {
						t.Fatal("ready with two of three nodes")
					}
					if !strings.Contains(err.Error(), "waiting for new nodes") || !strings.Contains(err.Error(), ": connect: connection refused") {
						return fmt.Errorf("with two of three nodes: %w", err)
					}
					return nil
				})
			}
		}
		if err := c.WaitReady(30 * time.Second); err != nil {
			t.Fatal(err)
		}
		conn, err := c.Nodes[0].Dial()
		if err != nil {
			t.Fatal(err)
		}
		if got := suite.Do(t, conn, "INCR", "rounds"); got != int64(round+1) {
			t.Errorf("round %d: the counter is %v", round, got)
		}
		conn.Close()
		suite.Agree(t, c)
		for _, n := range c.Nodes {
			info, err := n.Info("raft")
			if err != nil || info["raft_voters"] != "3" {
				t.Errorf("%s sees %s voters, %v", n.Name, info["raft_voters"], err)
			}
			id := identity(t, n)
			if clusterID == "" {
				clusterID = id
			}
			if id != clusterID {
				t.Errorf("%s is in cluster %s, not in %s", n.Name, id, clusterID)
			}
		}
		for _, n := range c.Nodes {
			if round%2 == 0 {
				err = n.Kill()
			} else {
				err = n.Stop()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

// A node with wrong settings ends with a message that says what to do. The running nodes are not
// affected.
func TestRefusals(t *testing.T) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "secret") // the same for both, or they would not even talk
	c, other := newCluster(t, 3, "--secret-file", secret), newCluster(t, 1, "--secret-file", secret)
	for _, c := range []*harness.Cluster{c, other} {
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
	// A newcomer has its own ports and directory, but the flags of the second node.
	newcomer := func(flags ...string) *harness.Node {
		n := c.Add("newcomer", 4)
		c.Nodes = c.Nodes[:3] // do not wait for the newcomer
		return c.Nodes[1].With(slices.Concat([]string{"--dir", n.Dir, "--listen", n.Addr, "--bus", n.Bus, "--http", n.HTTP}, flags)...)
	}
	wantRefusal(t, newcomer(), `duplicate id`, `"n2"`, "give each its own --id (and --dir)")
	wantRefusal(t, newcomer("--dir", c.Nodes[0].Dir, "--id", "n1"), c.Nodes[0].Dir, "in use by another process", "--dir")
	wantRefusal(t, newcomer("--dir", t.TempDir(), "--id", "n5", "--join", c.Nodes[0].Bus+","+other.Nodes[0].Bus), "names nodes of two clusters", "list nodes of only one")

	moved := c.Nodes[2]
	if err := moved.Stop(); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, moved.With("--id", "stranger"), moved.Dir, `belongs to node "n3"`, "--id n3")
	moved.Flags = append(moved.Flags, "--join", other.Nodes[0].Bus) // a member finds its cluster all the same
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.Agree(t, c)
}

// Addresses of nodes may change while they are down, even those of all nodes at once. One node
// that they know must still have its old address.
func TestChangedAddress(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Nodes[0].Do("SET", "k", "v"); err != nil {
		t.Fatal(err)
	}
	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	spare := []string{c.Add("spare", 4).Bus, c.Add("spare", 5).Bus}
	c.Nodes = c.Nodes[:3]
	for i, n := range []*harness.Node{leader, c.Others(leader)[0]} {
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
		n.Bus = spare[i]
		n.Flags = append(n.Flags, "--bus", n.Bus)
		if i == 1 { // it listens on another address than the one that others dial
			n.Flags = append(n.Flags, "--bus", strings.Replace(n.Bus, "127.0.0.1", "0.0.0.0", 1), "--advertise", n.Bus)
		}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		suite.Agree(t, c)
	}
	// Each of the two moved nodes can lead. So the others can reach them.
	for range 2 {
		leader, err := c.Leader()
		if err != nil {
			t.Fatal(err)
		}
		if err := leader.Stop(); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Others(leader) {
			if got, err := n.Do("GET", "k"); err != nil || got != "v" {
				t.Errorf("GET at %s: %v, %v", n.Name, got, err)
			}
		}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.Nodes {
		reply, err := n.Do("CLUSTER", "NODES")
		if err != nil {
			t.Fatal(err)
		}
		for _, moved := range spare {
			_, port, _ := strings.Cut(moved, ":")
			if !strings.Contains(reply.(string), "@"+port) {
				t.Errorf("%s does not know of %s:\n%s", n.Name, moved, reply)
			}
		}
	}
	suite.Agree(t, c)
}

// New nodes with a secret of their own do not found a second cluster beside one that --join names.
func TestNoSecondCluster(t *testing.T) {
	t.Parallel()
	old := newCluster(t, 1)
	if err := old.Start(); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 1, "--join", old.Nodes[0].Bus)
	n := c.Nodes[0]
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	suite.WaitLog(t, n, "not forming a cluster, since one may exist at "+old.Nodes[0].Bus, "--bootstrap-force", "the same secret")
	n.Kill()
	n.Flags = append(n.Flags, "--bootstrap-force")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
}

// A process whose directory was superseded while it was off hears so only once there is a leader. It then
// restarts by itself, and rejoins.
func TestSupersededProcessRejoins(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	n := c.Nodes[2]
	swap := func(away, back string) {
		t.Helper()
		n.Kill()
		if err := os.Rename(n.Dir, n.Dir+away); err != nil {
			t.Fatal(err)
		}
		os.Rename(n.Dir+back, n.Dir)
	}
	swap(".volume", ".none")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	for _, other := range c.Nodes {
		other.Kill()
	}
	swap(".underneath", ".volume")
	earlier := len(n.Log())
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, func() error { // with a leader there at its start, it would need no restart
		if !strings.Contains(n.Log()[earlier:], `"serving"`) {
			return fmt.Errorf("%s does not serve", n)
		}
		return nil
	})
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.WaitLog(t, n, "restarting", "superseded files set aside")
	suite.Agree(t, c)
}
