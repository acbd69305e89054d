package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
)

func TestWithoutMajority(t *testing.T) { synctest.Test(t, testWithoutMajority) }

func testWithoutMajority(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) { config.CommitTimeout = 2 * time.Second })
	c.write(0, "SET k v")
	c.stop(1)
	c.stop(2)
	n := c.nodes[0]
	c.eventually(func() error {
		if leader, _ := n.leader.Current(); leader != "" {
			return fmt.Errorf("still led by %s", leader)
		}
		return nil
	})
	if _, err := n.Write(context.Background(), []fsm.Request{{Calls: []fsm.Call{call("SET k w")}}}, 1<<20); err != ErrNoLeader {
		t.Errorf("write: %v", err)
	}
	if _, err := n.Read(context.Background(), []fsm.Call{call("GET k")}, 1); err != ErrNoLeader {
		t.Errorf("read: %v", err)
	}
	if replies, err := n.ReadLocal(context.Background(), []fsm.Call{call("GET k")}, 1); err != nil || string(replies[0]) != string(fsm.BulkString("v")) {
		t.Errorf("local read: %q, %v", replies, err)
	}

	// It has not applied its log after a restart, so it does not know that the cluster was ever complete.
	c.stop(0)
	c.start(0)
	n = c.nodes[0]
	if err := n.Ready(); !errors.Is(err, ErrNoLeader) {
		t.Errorf("after a restart it is not ready because %v", err)
	}
	if _, err := n.Read(context.Background(), []fsm.Call{call("GET k")}, 1); err != ErrNoLeader {
		t.Errorf("read after a restart: %v", err)
	}
}

// On a node that is not a member yet, clients wait no longer than on others.
func TestBeforeBootstrap(t *testing.T) { synctest.Test(t, testBeforeBootstrap) }

func testBeforeBootstrap(t *testing.T) {
	c := newSite(t)
	config := c.newcomer("n1")
	config.Join, config.CommitTimeout = []string{c.newAddress()}, 200*time.Millisecond
	n := c.open(config)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if _, err := n.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call("SET k v")}}}, 1<<20); err != ErrNotFormed || ctx.Err() != nil {
		t.Errorf("write: %v (%v)", err, ctx.Err())
	}
	if _, err := n.Read(ctx, []fsm.Call{call("GET k")}, 1); err != ErrNotFormed || ctx.Err() != nil {
		t.Errorf("read: %v (%v)", err, ctx.Err())
	}
}

func TestRefusals(t *testing.T) { synctest.Test(t, testRefusals) }

func testRefusals(t *testing.T) {
	c := newCluster(t, 3, nil)
	other := c.lone("other-cluster", c.newAddress())
	c.eventually(c.open(other).Ready)
	open := func(change func(*Config)) error {
		config := c.newcomer("n9")
		change(&config)
		n, err := Open(context.Background(), config)
		if err != nil {
			return err
		}
		defer n.Close()
		select {
		case <-n.Done():
			return n.Err()
		case <-time.After(time.Minute):
			return nil
		}
	}
	for _, test := range []struct {
		name   string
		change func(*Config)
		want   string
	}{
		{"directory in use", func(config *Config) { config.Dir = c.config(0).Dir; config.ID = "n1" }, "in use by another process"},
		{"duplicate id", func(config *Config) { config.ID = "n2" }, "duplicate id"},
		{"two clusters", func(config *Config) { config.Join = []string{c.bus[0], other.Bus} }, "two clusters"},
	} {
		if err := open(test.change); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
	}

	c.stop(0)
	foreign := c.config(0)
	if err := open(func(config *Config) { config.Dir = foreign.Dir; config.ID = "other" }); err == nil || !strings.Contains(err.Error(), "belongs to node") {
		t.Errorf("foreign directory: %v", err)
	}
}

// A closed node does not connect to others any more.
func TestNoPeersAfterClose(t *testing.T) { synctest.Test(t, testNoPeersAfterClose) }

func testNoPeersAfterClose(t *testing.T) {
	c := newCluster(t, 1, nil)
	n := c.nodes[0]
	c.stop(0)
	n.peers.Reach("n2", c.bus[0])
	if n.peers.Knows("n2") {
		t.Error("it keeps a link")
	}
}

// A node whose admission has failed can still found a cluster, and lead it.
func TestBootstrapperAfterFailedAdmission(t *testing.T) {
	synctest.Test(t, testBootstrapperAfterFailedAdmission)
}

func testBootstrapperAfterFailedAdmission(t *testing.T) {
	c := newCluster(t, 1, nil)
	config := c.newcomer("a")
	tapFrames(&config, bus.LinkConn, rpc.Join, func() bool { return false }) // so the admission does not finish
	config.BootstrapExpect = 1
	n := c.open(config)
	time.Sleep(time.Second)
	c.stop(0)
	c.eventually(n.Ready)
}
