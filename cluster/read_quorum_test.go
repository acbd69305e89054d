package cluster

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/wait"
)

// A leader that has not noticed its successor must not answer a read from its own state. It hears nothing here, and its
// election timeout outlasts the test, as if it had been paused: so it certainly still calls itself the leader.
func TestDeposedLeaderServesNoRead(t *testing.T) { synctest.Test(t, testDeposedLeaderServesNoRead) }

func testDeposedLeaderServesNoRead(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) {
		if config.ID == "n1" {
			undisturbed(config)
		}
	})
	deposed := c.nodes[0]
	c.eventually(func() error {
		if at := c.leader(); at != 0 {
			c.nodes[at].TransferLeadership(t.Context())
			return fmt.Errorf("n%d leads", at+1)
		}
		return nil
	})
	c.write(0, "SET k before")
	c.read(0, "GET k")
	host, _, _ := net.SplitHostPort(c.bus[0])
	c.lan.SetHeld(host, true)
	defer c.lan.SetHeld(host, false)
	wait.Until(t, "another node leads", func() bool { return c.nodes[1].leader.isSelf() || c.nodes[2].leader.isSelf() })
	c.write(1, "SET k after")

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	replies, err := deposed.Read(ctx, []fsm.Call{call("GET k")}, 1)
	if err == nil {
		t.Errorf("the deposed leader answers %q", replies)
	}
	if !deposed.leader.isSelf() {
		t.Error("the deposed leader has stepped down, so its read shows nothing")
	}
}

// A node that asks for a read index is a majority together with the leader, if both are voters of the same
// term. A node of another term may have elected another leader already.
func TestAskerIsQuorum(t *testing.T) { synctest.Test(t, testAskerIsQuorum) }

func testAskerIsQuorum(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	c.write(0, "SET k v")
	at := c.leader()
	leader, follower := c.nodes[at], c.nodes[(at+1)%3]
	r, other := leader.raft(), follower.identity.NodeID
	term := r.CurrentTerm()
	for _, test := range []struct {
		name  string
		node  *Node
		asker string
		term  uint64
		want  bool
	}{
		{"a voter", leader, other, term, true},
		{"a voter that has elected another leader", leader, other, term + 1, false},
		{"a voter that does not know this leader yet", leader, other, term - 1, false},
		{"a stranger", leader, "x", term, false},
		{"the leader itself", leader, leader.identity.NodeID, term, false},
		{"a version that tells no term", leader, "", 0, false},
		{"at a node that does not lead", follower, leader.identity.NodeID, term, false},
	} {
		if got := test.node.isQuorumWith(test.node.raft(), test.asker, test.term); got != test.want {
			t.Errorf("%s: %v", test.name, got)
		}
	}
	leader.appliedTerm.Store(term - 1) // as in a leader that was just elected again
	defer leader.appliedTerm.Store(term)
	for _, asked := range []uint64{term, term - 1} {
		if leader.isQuorumWith(r, other, asked) {
			t.Errorf("a leader that does not know yet what is committed answers a node of term %d", asked)
		}
	}
}

// A follower has not applied its client's write yet when the client reads. The leader then runs the read, and need
// not ask another node.
func TestReadAfterOwnWrite(t *testing.T) { synctest.Test(t, testReadAfterOwnWrite) }

func testReadAfterOwnWrite(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	at := c.leader()
	const reads = 50
	before := c.nodes[at].roundNumber.Load()
	for i := range reads {
		c.write((at+1)%3, fmt.Sprint("SET k ", i))
		if got, want := c.read((at+1)%3, "GET k"), string(fsm.BulkString(fmt.Sprint(i))); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	if rounds := c.nodes[at].roundNumber.Load() - before; rounds > reads/2 {
		t.Errorf("the leader has asked a quorum %d times for %d reads", rounds, reads)
	}
}
