package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// copying is a cluster whose nodes copy each other's snapshots. It has no periodic divergence checks, and its leader gets
// no digests while blind.
type copying struct {
	*testCluster
	blind atomic.Bool
}

func newCopying(t *testing.T, size int) *copying {
	c := &copying{}
	c.testCluster = newCluster(t, size, func(config *Config) {
		forgetful(config)
		config.DigestInterval = 24 * time.Hour
		tapFrames(config, bus.LinkConn, rpc.Digest, func() bool { return !c.blind.Load() })
	})
	c.write(0, "SET k right")
	c.same() // all nodes have applied it
	return c
}

// copyLeader stops nodes until the log that they lack is gone, so that they need the leader's snapshot. If wipe is set,
// they also lose their disks. It returns when they have had time to catch up.
func (c *copying) copyLeader(wipe bool, nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		c.stop(i)
		if !wipe {
			continue
		}
		if err := c.disk.RemoveAll(c.config(i).Dir); err != nil {
			c.t.Fatal(err)
		}
	}
	c.fillSegments(c.leader())
	time.Sleep(time.Second) // until the running nodes have the log, so that they need no snapshot
	for _, n := range c.nodes {
		if n != nil {
			n.Save(c.t.Context()) // a quarantined node refuses
		}
	}
	for _, i := range nodes {
		c.start(i)
	}
	c.rest()
}

// rest lets a copy, a repair or a check end, and outlasts raft's longest backoff.
func (c *copying) rest() { time.Sleep(12 * time.Second) }

// check runs a divergence check, and waits for its consequences.
func (c *copying) check() {
	c.t.Helper()
	c.blind.Store(false)
	c.eventually(func() error {
		n := c.nodes[c.leader()]
		return n.quarantine.Compare(n.group.Raft())
	})
	c.rest()
}

// holding returns the nodes whose own states have a value for k.
func (c *copying) holding(value string) (nodes []int) {
	for i, n := range c.nodes {
		if replies, _ := n.machine.Read(0, 0, []fsm.Call{call("GET k")}); len(replies) == 1 && string(replies[0]) == string(fsm.BulkString(value)) {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// settle follows the manual: it makes the right node the leader, and gives each node that differs an empty directory.
func (c *copying) settle(right int) {
	c.t.Helper()
	if c.leader() != right {
		c.eventually(func() error { return c.nodes[right].Lead(c.t.Context()) })
	}
	for _, i := range c.holding("wrong") {
		c.copyLeader(true, i)
	}
}

// wantSettled checks that all nodes have the right value, are healthy, and count as independent.
func (c *copying) wantSettled() {
	c.t.Helper()
	if right := c.holding("right"); len(right) != len(c.nodes) {
		c.t.Fatalf("only the nodes %v have the right value", right)
	}
	for i, n := range c.nodes {
		c.wantFindings(i)
		var record map[string]any
		if err := n.dir.Storage.LoadProvenance(&record); err != nil || len(record) > 0 {
			c.t.Errorf("n%d still records %v, %v", i+1, record, err)
		}
	}
}

// newDispute returns three nodes in a dispute: n1 leads, n2 has copied its state, and one of n1 and n3 is wrong. Only the
// check that follows the copy can have found that.
func newDispute(t *testing.T, wrong int) *copying {
	c := newCopying(t, 3)
	c.lead(0)
	corrupt(t, c.nodes[wrong])
	c.copyLeader(true, 1)
	return c
}

// A node and its copy do not outvote the third, whichever is wrong. Clients are served, the dispute outlasts restarts and
// later snapshots, and the manual's steps settle it.
func TestCopyIsNoVote(t *testing.T) {
	for name, nodes := range map[string]struct{ wrong, right int }{"wrong leader": {0, 2}, "right leader": {2, 0}} {
		inBubble(t, name, func(t *testing.T) {
			c := newDispute(t, nodes.wrong)
			wantDispute := func() {
				t.Helper()
				c.ready()
				for i := range c.nodes {
					c.write(i, "SET other v")
					if got := c.wantFindings(i, "disputed").Judge().Summary; !strings.Contains(got, "n3 differs from n1, n2") {
						t.Errorf("n%d: %s", i+1, got)
					}
				}
				if yes, why := c.nodes[0].Health(t.Context()).MayStop("n3"); !yes || !strings.Contains(why, "Keep its data directory") {
					t.Errorf("n3 may stop: %v. %s", yes, why)
				}
				wantLocal(t, c.nodes[nodes.right], "right")
			}
			wantDispute()
			for i, n := range c.nodes {
				if err := n.Save(t.Context()); err != nil {
					t.Fatal(err)
				}
				c.stop(i)
			}
			for i := range c.nodes {
				c.start(i)
			}
			c.rest()
			wantDispute()
			c.check()
			wantDispute()
			c.settle(nodes.right)
			c.wantSettled()
		})
	}
}

// A node in a dispute refuses the other side's snapshot, until it is restarted without checks.
func TestDisputedStateIsKept(t *testing.T) { synctest.Test(t, testDisputedStateIsKept) }

func testDisputedStateIsKept(t *testing.T) {
	c := newDispute(t, 0)
	c.copyLeader(false, 1)
	c.ready()
	c.copyLeader(false, 2)
	c.check()
	wantLocal(t, c.nodes[2], "right")
	c.wantFindings(0, "disputed", "member_behind n3")

	c.stop(2)
	config := c.config(2)
	config.DigestInterval = 0
	c.nodes[2] = c.open(config)
	c.ready()
	c.same()
}

// A copy of a right snapshot helps to outvote the node that took it.
func TestCopyOutvotesItsSource(t *testing.T) { synctest.Test(t, testCopyOutvotesItsSource) }

func testCopyOutvotesItsSource(t *testing.T) {
	c := newCopying(t, 3)
	c.lead(0)
	c.blind.Store(true)
	c.copyLeader(true, 1)
	corrupt(t, c.nodes[0])
	c.check()
	c.check()
	c.wantSettled()
}

// One node goes wrong, while nodes lose their disks, lag, restart and take turns to lead, with and without checks in
// between. A node that is not quarantined always has the right state, and no node calls the cluster healthy after a check
// while states differ. Two right nodes that have copied nothing get the others repaired; otherwise the manual's steps do.
func TestWrongNodeNeverWins(t *testing.T) {
	seed := need.Seed(t)
	for round := range need.Count(2, 100) {
		inBubble(t, fmt.Sprint(round), func(t *testing.T) {
			wrongNodeNeverWins(t, rand.New(rand.NewPCG(seed, uint64(round))), 3+2*(round%2))
		})
	}
}

func wrongNodeNeverWins(t *testing.T, dice *rand.Rand, size int) {
	c := newCopying(t, size)
	wrong := c.leader()
	if dice.IntN(4) == 0 {
		wrong = dice.IntN(size)
	}
	corrupt(t, c.nodes[wrong])
	originals := c.holding("right")
	c.blind.Store(dice.IntN(3) > 0)
	for range 8 {
		i := dice.IntN(size)
		isLastRight := slices.Equal(c.holding("right"), []int{i})
		knowsDispute := c.nodes[i].Status().Disputed
		switch step := dice.IntN(8); {
		case step < 2 && !isLastRight, (step == 2 || step == 3) && (!isLastRight || knowsDispute):
			t.Logf("n%d copies the leader, on a new disk: %v", i+1, step < 2)
			c.copyLeader(step < 2, i)
			originals = slices.DeleteFunc(originals, func(j int) bool { return j == i })
		case step == 4:
			t.Logf("n%d saves and restarts", i+1)
			c.nodes[i].Save(t.Context())
			c.stop(i)
			c.start(i)
			c.rest()
		case step == 5:
			t.Logf("n%d asks to lead: %v", i+1, c.nodes[i].Lead(t.Context()))
		case step == 6:
			t.Log("a check")
			c.checkHonestly()
		}
		c.wantRightSurvivor()
		if len(c.nodes[i].provenance.Opponents()) > 0 && c.nodes[i].Ready() != nil {
			c.checkHonestly()
			return // it refuses the leader's snapshot, so no other node may stop
		}
	}
	c.checkHonestly()
	c.checkHonestly()
	if len(originals) < 2 && len(c.holding("wrong")) > 0 {
		c.settle(c.wantRightSurvivor())
		c.check()
	}
	c.wantSettled()
}

// checkHonestly runs a divergence check, after which no node may call the cluster healthy if states differ.
func (c *copying) checkHonestly() {
	c.t.Helper()
	c.check()
	c.wantRightSurvivor()
	for i, n := range c.nodes {
		if wrong := c.holding("wrong"); len(wrong) > 0 && n.Health(c.t.Context()).Judge().Level == health.OK {
			c.t.Fatalf("n%d calls the cluster healthy, although the nodes %v are wrong", i+1, wrong)
		}
	}
}

// wantRightSurvivor returns a node that has the right state, and is not quarantined.
func (c *copying) wantRightSurvivor() int {
	c.t.Helper()
	right := slices.DeleteFunc(c.holding("right"), func(i int) bool { return c.nodes[i].replica.Quarantined() })
	if len(right) == 0 {
		c.t.Fatal("the right state is overwritten or quarantined")
	}
	return right[0]
}
