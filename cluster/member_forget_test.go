package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/storage"
)

// After one of three nodes was removed because it does not run, two nodes are the whole cluster.
// The removed node is refused with its old data, and can come back with an empty directory.
func TestForget(t *testing.T) { synctest.Test(t, testForget) }

func testForget(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.lead(0)
	c.write(0, "SET k v")
	ctx := context.Background()
	for id, want := range map[string]string{"n2": "I tried hard", "n3": `node "n3" is running`, "n1": `node "n1" is the leader`} {
		c.eventually(func() error {
			c.lead(0) // the refusal depends on who leads
			err := c.nodes[1].Forget(ctx, id)
			if err == nil {
				t.Fatalf("n2 has forgotten %s, want %q", id, want)
			}
			if !strings.Contains(err.Error(), want) {
				return fmt.Errorf("n2 forgets %s: %v, want %q", id, err, want)
			}
			return nil
		})
	}
	c.stop(2)
	c.eventually(func() error { return c.nodes[1].Forget(ctx, "n3") })
	for _, n := range c.nodes[:2] {
		c.eventually(func() error {
			if s := n.Status(); s.Voters != 2 || len(s.Members) != 2 {
				return fmt.Errorf("%d voters, members %v", s.Voters, s.Members)
			}
			if _, kept := n.machine.Registered("n3"); kept {
				return errors.New("the state, and so every snapshot, still has the replies to its requests")
			}
			return nil
		})
	}
	if err := c.nodes[1].Forget(ctx, "n3"); err != nil {
		t.Errorf("forgotten twice: %v", err)
	}
	c.write(1, "SET k w")

	const advice = "check that a majority of the members is ready"
	if _, err := Open(ctx, c.config(2)); err == nil || !strings.Contains(err.Error(), advice) {
		t.Errorf("a forgotten node starts with %v", err)
	}
	withoutJoin := c.config(2)
	withoutJoin.Join, withoutJoin.BootstrapExpect = nil, 0
	n := c.open(withoutJoin)
	select {
	case <-n.Done():
	case <-time.After(time.Minute):
		t.Fatal("a forgotten node runs on")
	}
	if err := n.Err(); err == nil || !strings.Contains(err.Error(), advice) {
		t.Errorf("a forgotten node has ended with %v", err)
	}
	if err := c.disk.RemoveAll(c.config(2).Dir); err != nil {
		t.Fatal(err)
	}
	c.start(2)
	c.ready()
	if got := c.read(2, "GET k"); !strings.Contains(got, "w") {
		t.Errorf("it has %q", got)
	}
	c.same()
}

// If a leader could not write a change of members, raft's error says so, and a restart brings the old members back.
// Package membership ends the node for that error.
func TestUnwrittenChange(t *testing.T) { synctest.Test(t, testUnwrittenChange) }

func testUnwrittenChange(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	lead := c.leader()
	n, voter := c.nodes[lead], raft.ServerID(c.config((lead+1)%3).ID)
	n.dir.Health.Refuse(syscall.ENOSPC)
	if err := n.group.Raft().DemoteVoter(voter, 0, longElectionTimeout).Error(); !errors.Is(err, storage.ErrNotStored) {
		t.Fatalf("got %v, want %v", err, storage.ErrNotStored)
	}
	c.crash(lead, newNetwork(t))
	c.start(lead)
	c.ready()
	if server, _ := c.nodes[lead].group.Member(string(voter)); server.Suffrage != raft.Voter {
		t.Errorf("for this node alone %s is a %v", voter, server.Suffrage)
	}
}
