package cluster

import (
	"strconv"
	"testing"
	"testing/synctest"

	"holdfast/fsm"
)

// A read that postpones the end of a session is in the log when it is answered, also between the writes of a pipeline.
func TestReadsThatPostponeAreCommitted(t *testing.T) {
	synctest.Test(t, testReadsThatPostponeAreCommitted)
}

func testReadsThatPostponeAreCommitted(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.runs(fsm.LatestVersion)
	c.write(0, "POLICY SET s USER @json.user PROBATION 1h")
	for i := range 2 * len(c.nodes) {
		key, node := "s"+strconv.Itoa(i), i/2
		c.write(0, "SET "+key+" {}")
		c.caughtUp()
		if got := c.read(node, "TTL "+key); got == string(fsm.Int(-1)) {
			t.Fatalf("%s is not on probation", key)
		}
		if i%2 == 0 {
			c.read(node, "GET "+key)
		} else {
			c.pipeline(node, "INCR n; GET "+key+"; INCR n")
		}
		if got := c.read(c.leader(), "TTL "+key); got != string(fsm.Int(-1)) {
			t.Errorf("after a read at n%d, %s has the TTL %q", node+1, key, got)
		}
	}
}

// The first read of a session is in the log when it is answered, so no node's death makes it look like a crawler's again.
func TestFirstReadIsCommitted(t *testing.T) { synctest.Test(t, testFirstReadIsCommitted) }

func testFirstReadIsCommitted(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.runs(fsm.LatestVersion)
	c.write(0, "POLICY SET s USER @json.user ANONYMOUS unread")
	c.write(0, `MSET s-user {"user":1} s0 {} s1 {} s2 {} s-unread {}`)
	c.caughtUp()
	for node := range c.nodes {
		before := c.nodes[c.leader()].Status().Memory.Used
		c.read(node, "GET s"+strconv.Itoa(node))
		if c.nodes[c.leader()].Status().Memory.Used >= before {
			t.Errorf("after a read at n%d, the session is still in the order of eviction", node+1)
		}
	}
	c.write(0, "CONFIG SET maxmemory 1")
	c.write(0, "SET s-new {}")
	if got := c.read(0, "EXISTS s0 s1 s2") + c.read(0, "EXISTS s-unread"); got != string(fsm.Int(3))+string(fsm.Int(0)) {
		t.Errorf("got %q", got)
	}
}
