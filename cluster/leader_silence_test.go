package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

// quietCluster makes n3 the leader, and then loses all messages between n3 and the unheard nodes.
func quietCluster(t *testing.T, timeout time.Duration, unheard ...int) *testCluster {
	c, network := newNetworkedCluster(t, timeout)
	c.lead(2)
	c.write(0, "SET a 1")
	c.level()
	network.slow(func(from, to string, kind byte) time.Duration {
		for _, i := range unheard {
			if from == "n3" && to == c.bus[i] || from == c.config(i).ID && to == c.bus[2] {
				return -1
			}
		}
		return 0
	})
	return c
}

// The followers agree that a leader is silent before raft's first timer ends.
func TestSilentLeaderIsReplaced(t *testing.T) { synctest.Test(t, testSilentLeaderIsReplaced) }

func testSilentLeaderIsReplaced(t *testing.T) {
	const timeout = 3 * time.Second
	c := quietCluster(t, timeout, 0, 1)
	term := c.nodes[0].group.Raft().CurrentTerm()
	began := time.Now()
	c.write(0, "SET a 2")
	if took := time.Since(began); took < timeout/2 || took >= timeout {
		t.Errorf("a write waited %v for another leader, with an election timeout of %v", took, timeout)
	}
	if got := c.nodes[0].group.Raft().CurrentTerm(); got != term+1 {
		t.Errorf("the election took %d terms", got-term)
	}
	if c.leader() != 0 {
		t.Errorf("n2 leads, whose log was no longer and whose id comes later")
	}
}

// If only one follower does not hear the leader, nothing changes.
func TestUnheardByOne(t *testing.T) { synctest.Test(t, testUnheardByOne) }

func testUnheardByOne(t *testing.T) {
	const timeout = time.Second
	c := quietCluster(t, timeout, 0)
	term := c.nodes[2].group.Raft().CurrentTerm()
	time.Sleep(3 * timeout)
	if leader, got := c.leader(), c.nodes[2].group.Raft().CurrentTerm(); leader != 2 || got != term {
		t.Errorf("n%d leads in term %d, it was n3 in term %d", leader+1, got, term)
	}
}

// If a network's delays are always close to the election timeout, that does not cost a leader its
// place.
func TestSlowNetworkKeepsLeader(t *testing.T) { synctest.Test(t, testSlowNetworkKeepsLeader) }

func testSlowNetworkKeepsLeader(t *testing.T) {
	const timeout = time.Second
	c, network := newNetworkedCluster(t, timeout)
	network.slow(func(from, to string, kind byte) time.Duration { return timeout / 2 })
	time.Sleep(5 * timeout) // it may cost one leader its place
	leader := c.leader()
	term := c.nodes[leader].group.Raft().CurrentTerm()
	time.Sleep(6 * timeout)
	if now, got := c.leader(), c.nodes[leader].group.Raft().CurrentTerm(); now != leader || got != term {
		t.Errorf("n%d leads in term %d, it was n%d in term %d", now+1, got, leader+1, term)
	}
}

// A cluster that was stopped as a whole elects at once. A node that returns alone deposes nobody.
func TestElectionAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 3 * time.Second
		c, _ := newNetworkedCluster(t, timeout)
		c.write(0, "SET a 1")
		for i := range c.nodes {
			c.stop(i)
		}
		began := time.Now()
		for i := range c.nodes {
			c.start(i)
		}
		c.write(0, "SET a 2")
		if took := time.Since(began); took >= timeout/2 {
			t.Errorf("the first write took %v, with an election timeout of %v", took, timeout)
		}
		c.ready()
		lead := c.leader()
		term := c.nodes[lead].group.Raft().CurrentTerm()
		c.stop((lead + 1) % 3)
		c.start((lead + 1) % 3)
		time.Sleep(2 * timeout)
		if got := c.nodes[lead].group.Raft().CurrentTerm(); got != term {
			t.Errorf("a follower's restart raised the term from %d to %d", term, got)
		}
	})
}
