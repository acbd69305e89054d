package cluster

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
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
	wait.Until(t, "another node leads", func() bool { return c.nodes[1].leader.IsSelf() || c.nodes[2].leader.IsSelf() })
	c.write(1, "SET k after")

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	replies, err := deposed.Read(ctx, []fsm.Call{call("GET k")}, 1)
	if err == nil {
		t.Errorf("the deposed leader answers %q", replies)
	}
	if !deposed.leader.IsSelf() {
		t.Error("the deposed leader has stepped down, so its read shows nothing")
	}
}

// A follower has not applied its client's write yet when the client reads. The leader then runs the read, and need
// not ask another node.
func TestReadAfterOwnWrite(t *testing.T) { synctest.Test(t, testReadAfterOwnWrite) }

func testReadAfterOwnWrite(t *testing.T) {
	var asked atomic.Int32
	c := newCluster(t, 3, func(config *Config) {
		undisturbed(config)
		tapFrames(config, bus.LinkConn, rpc.Term, func() bool { return asked.Add(1) > 0 })
	})
	at := c.leader()
	const reads = 50
	before := asked.Load()
	for i := range reads {
		c.write((at+1)%3, fmt.Sprint("SET k ", i))
		if got, want := c.read((at+1)%3, "GET k"), string(fsm.BulkString(fmt.Sprint(i))); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	if rounds := asked.Load() - before; rounds > reads/2 {
		t.Errorf("the leader has asked a quorum %d times for %d reads", rounds, reads)
	}
}
