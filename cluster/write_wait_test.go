package cluster

import (
	"testing"
	"testing/synctest"
)

// Settle follows a write that has run, so its error must not say that the command did not.
func TestSettleWithoutMajority(t *testing.T) { synctest.Test(t, testSettleWithoutMajority) }

func testSettleWithoutMajority(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.write(0, "SET k v")
	c.stop(1)
	c.stop(2)
	if err := c.nodes[0].Settle(t.Context()); err != ErrUncertain {
		t.Errorf("got %v, want %v", err, ErrUncertain)
	}
}

// The answer of a former leader can arrive after that of its successor.
func TestLateAnswerLowersNoIndex(t *testing.T) { synctest.Test(t, testLateAnswerLowersNoIndex) }

func testLateAnswerLowersNoIndex(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	follower := (c.leader() + 1) % 3
	n := c.nodes[follower]
	c.stall(follower)
	c.write(follower, "SET k v")
	written := c.nodes[c.leader()].machine.Index()

	n.replica.NoteAnswered(written - 1)
	if got := n.replica.Answered(); got != written {
		t.Errorf("the node has answered entry %d, but remembers %d", written, got)
	}
}
