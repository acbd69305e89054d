package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/fsm"
)

// A leader that cannot ask the others for their clocks proposes no entry, although raft would
// accept it.
func TestNothingBeforeClocksAreKnown(t *testing.T) { synctest.Test(t, testNothingBeforeClocksAreKnown) }

func testNothingBeforeClocksAreKnown(t *testing.T) {
	network := newNetwork(t)
	network.greets = true // without a link, raft would not even elect
	c := newCluster(t, 3, network.alter)
	for i := range c.nodes {
		c.stop(i)
	}
	network.slow(func(_, _ string, kind byte) time.Duration {
		if kind == bus.LinkConn {
			return -1
		}
		return 0
	})
	for i := range c.nodes {
		c.start(i)
	}
	n := c.nodes[c.leader()]
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if _, err := n.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call("SET a 1")}}}, 1<<20); err == nil {
		t.Error("a write gets a timestamp before the time is known")
	}
	network.slow(nil)
	for i, address := range c.bus { // the links wait for answers to what was lost
		network.cut(c.config(i).ID, address)
	}
	c.write(0, "SET a 2")
}
