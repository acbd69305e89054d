package cluster

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// A node that has not applied the log yet, as after a start, knows the present users all the same.
func TestUsersOfNodeThatIsBehind(t *testing.T) { synctest.Test(t, testUsersOfNodeThatIsBehind) }

func testUsersOfNodeThatIsBehind(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	behind := c.nodes[(c.leader()+1)%3]
	learn := func(caughtUp bool, want string) {
		t.Helper()
		c.eventually(func() error { // a follower learns a little later than the leader what is committed
			got, err := behind.LearnUsers(t.Context())
			if err != nil || got != caughtUp {
				return fmt.Errorf("caught up: %v, %v", got, err)
			}
			return nil
		})
		names := ""
		for _, user := range behind.Users().All() {
			names += user.Name + " "
		}
		if names != want {
			t.Errorf("the users are %q, want %q", names, want)
		}
	}
	c.write(c.leader(), "ACL SETUSER old on nopass")
	learn(true, "old ")
	release := c.stall((c.leader() + 1) % 3)
	c.write(c.leader(), "ACL SETUSER new on nopass")
	learn(false, "new old ")
	c.write(c.leader(), "ACL DELUSER old")
	learn(false, "new ")

	// A leader of an older version does not know the RPC.
	link := behind.peers.Link(c.nodes[c.leader()].env.NodeID)
	link.Peer.MaxSupported = 1
	short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if caughtUp, err := behind.LearnUsers(short); err != ErrNoLeader {
		t.Errorf("with an old leader: caught up %v, %v", caughtUp, err)
	}
	link.Peer.MaxSupported = 2
	release()
	learn(true, "new ")
	if behind.Users() != behind.machine.Users() {
		t.Error("the node does not use its own users again")
	}
}

// A leader that has lost the others does not know whether it still leads. Whoever asks it for the users
// waits no longer than it wants.
func TestUsersOfLonelyLeader(t *testing.T) { synctest.Test(t, testUsersOfLonelyLeader) }

func testUsersOfLonelyLeader(t *testing.T) {
	c := newCluster(t, 3, nil)
	leader := c.leader()
	for i, n := range c.nodes {
		if i != leader {
			n.Close()
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	begun := time.Now()
	if caughtUp, err := c.nodes[leader].LearnUsers(ctx); err == nil || time.Since(begun) > c.nodes[leader].config.CommitTimeout/2 {
		t.Errorf("caught up: %v, %v after %v", caughtUp, err, time.Since(begun))
	}
}
