package cluster

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"holdfast/fsm"
)

// newTouched returns a cluster in which the key s has 20 seconds left and, by a policy, 20 seconds more.
func newTouched(t *testing.T) *testCluster {
	c := newCluster(t, 3, undisturbed)
	c.write(0, "POLICY SET s touch 100%")
	c.write(0, "SET s v EX 10")
	c.write(0, "EXPIRE s 20")
	c.caughtUp()
	return c
}

// caughtUp waits until all nodes have applied the same entries.
func (c *testCluster) caughtUp() {
	c.t.Helper()
	c.eventually(func() error {
		for i, n := range c.nodes {
			if want := c.nodes[c.leader()].machine.Index(); n.machine.Index() != want {
				return fmt.Errorf("n%d has applied %d entries of %d", i+1, n.machine.Index(), want)
			}
		}
		return nil
	})
}

// Touches add nothing to the log, at any node.
func TestTouchesNeedNoEntry(t *testing.T) { synctest.Test(t, testTouchesNeedNoEntry) }

func testTouchesNeedNoEntry(t *testing.T) {
	c := newTouched(t)
	before := c.nodes[0].machine.Index()
	for range 50 {
		for i := range c.nodes {
			for line, want := range map[string]fsm.Reply{"EXPIRE s 20": fsm.Int(1), "SET s v EX 20": fsm.OK, "GETEX s EX 20": fsm.BulkString("v"), "EXPIRE nosuch 20": fsm.Int(0)} {
				if got := c.write(i, line); got != string(want) {
					t.Fatalf("%s at n%d: got %q, want %q", line, i+1, got, want)
				}
			}
		}
	}
	// EXPIRE of the key without a policy is in the log.
	if added := c.nodes[c.leader()].machine.Index() - before; added < 150 || added > 170 {
		t.Errorf("%d entries were added, want 150", added)
	}
	answered := uint64(0)
	for _, n := range c.nodes {
		answered += n.Status().Counts.Touches
	}
	if answered < 400 || answered > 470 { // if this takes seconds, some touches have to give more time, or are read again
		t.Errorf("%d touches were counted, want 450", answered)
	}
	c.same()
}

// A touch sees every write that was acknowledged before, also at a node that has not applied it.
func TestTouchSeesLatestWrites(t *testing.T) { synctest.Test(t, testTouchSeesLatestWrites) }

func testTouchSeesLatestWrites(t *testing.T) {
	c := newTouched(t)
	leader := c.leader()
	c.stall((leader + 1) % 3)
	c.write(leader, "DEL s")
	got := c.write((leader+1)%3, "EXPIRE s 20")
	if got != string(fsm.Int(0)) {
		t.Errorf("EXPIRE of a deleted key: got %q", got)
	}
}

// Requests of a group run in their order, whether they need the log or not.
func TestTouchesInOrder(t *testing.T) { synctest.Test(t, testTouchesInOrder) }

func testTouchesInOrder(t *testing.T) {
	c := newTouched(t)
	for i, n := range c.nodes {
		var group []fsm.Request
		for _, line := range []string{"GETEX s EX 20", "SET s w EX 20", "GETEX s EX 20", "SET s v EX 20", "GETEX s EX 20"} {
			group = append(group, fsm.Request{Calls: []fsm.Call{call(line)}})
		}
		var replies []fsm.Reply
		var err error
		for len(replies) < len(group) && err == nil { // each call answers the next ones
			var next []fsm.Reply
			next, err = n.Write(context.Background(), group[len(replies):], 1<<20)
			replies = append(replies, next...)
		}
		if got, want := fmt.Sprintf("%q", replies), `["$1\r\nv\r\n" "+OK\r\n" "$1\r\nw\r\n" "+OK\r\n" "$1\r\nv\r\n"]`; err != nil || got != want {
			t.Errorf("n%d: got %s (%v), want %s", i+1, got, err, want)
		}
	}
}

// Long replies of touches do not come all at once.
func TestTouchesWithLongReplies(t *testing.T) { synctest.Test(t, testTouchesWithLongReplies) }

func testTouchesWithLongReplies(t *testing.T) {
	c := newTouched(t)
	group := []fsm.Request{{Calls: []fsm.Call{call("GETEX s EX 20")}}, {Calls: []fsm.Call{call("GETEX s EX 20")}}, {Calls: []fsm.Call{call("INCR n")}}}
	for limit, want := range map[int]int{1: 1, 10: 2, 1000: 0} {
		if replies, err := c.nodes[0].writer.AnswerWithoutLog(context.Background(), group, limit); err != nil || len(replies) != want {
			t.Errorf("with the limit %d: %d replies (%v), want %d", limit, len(replies), err, want)
		}
	}
}

// Reads may stand between the touches of a group.
func TestTouchesAmongReads(t *testing.T) { synctest.Test(t, testTouchesAmongReads) }

func testTouchesAmongReads(t *testing.T) {
	c := newTouched(t)
	group := []fsm.Request{{Read: true, Calls: []fsm.Call{call("GET s")}}, {Calls: []fsm.Call{call("EXPIRE s 20")}}, {Read: true, Calls: []fsm.Call{call("TYPE s")}}}
	before := c.nodes[0].machine.Index()
	for i, n := range c.nodes {
		replies, err := n.Write(context.Background(), group, 1000)
		if got, want := fmt.Sprintf("%q", replies), `["$1\r\nv\r\n" ":1\r\n" "+string\r\n"]`; err != nil || got != want {
			t.Errorf("n%d: got %s (%v), want %s", i+1, got, err, want)
		}
	}
	if added := c.nodes[c.leader()].machine.Index() - before; added != 0 {
		t.Errorf("%d entries were added", added)
	}
}
