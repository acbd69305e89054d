package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
)

// issueTicket returns a new ticket of the agent "a" for the ACL user "app".
func (c *testCluster) issueTicket(i int) uint64 {
	c.t.Helper()
	ticket, err := c.nodes[i].RenewTicket(c.t.Context(), "a", "app")
	if ticket == 0 || err != nil {
		c.t.Fatalf("got ticket %d, %v", ticket, err)
	}
	return ticket
}

// revokeTicket revokes the ticket of issueTicket at node i, and checks that no running node has it afterwards.
func (c *testCluster) revokeTicket(i int, ticket uint64) {
	c.t.Helper()
	if err := c.nodes[i].RevokeTickets(c.t.Context(), "", "app"); err != nil {
		c.t.Fatal(err)
	}
	c.caughtUp()
	for i, n := range c.nodes {
		if n.HasTicket("a", "app", ticket) {
			c.t.Errorf("n%d accepts the revoked ticket", i+1)
		}
	}
}

func TestRevokeAtLaggingFollower(t *testing.T) { synctest.Test(t, testRevokeAtLaggingFollower) }

func testRevokeAtLaggingFollower(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	follower := (c.leader() + 1) % 3
	release := c.stall(follower)
	ticket := c.issueTicket(c.leader())
	time.AfterFunc(time.Second, release)
	c.revokeTicket(follower, ticket)
}

// A follower that never catches up cannot know the tickets, and says so.
func TestRevokeAtStalledFollower(t *testing.T) { synctest.Test(t, testRevokeAtStalledFollower) }

func testRevokeAtStalledFollower(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	follower := (c.leader() + 1) % 3
	c.stall(follower)
	c.issueTicket(c.leader())
	if err := c.nodes[follower].RevokeTickets(t.Context(), "", "app"); err != ErrUncertain {
		t.Errorf("got %v, want %v", err, ErrUncertain)
	}
}

// A new leader may not have applied the registration that it is asked to remove.
func TestForgetAgentAtLaggingLeader(t *testing.T) { synctest.Test(t, testForgetAgentAtLaggingLeader) }

func testForgetAgentAtLaggingLeader(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	old := c.leader()
	next := (old + 1) % 3
	release := c.stall(next)
	a := &testAgent{c: c}
	a.register(old)
	if err := c.nodes[next].Lead(t.Context()); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(time.Second, release)
	if err := c.nodes[next].ForgetAgent(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	if got, err := a.send(old, a.group("INCR k")); err != ErrForgotten {
		t.Errorf("got %q, %v; want %v", got, err, ErrForgotten)
	}
}

// The loss of the leader is a pause for these requests too.
func TestForgetAgentThroughFailover(t *testing.T) { synctest.Test(t, testForgetAgentThroughFailover) }

func testForgetAgentThroughFailover(t *testing.T) {
	c, network := newNetworkedCluster(t, longElectionTimeout)
	c.lead(2)
	a := &testAgent{c: c}
	a.register(0)
	forgotten := make(chan error, 1)
	network.slow(func(_, _ string, kind byte) time.Duration { // the request is in flight when the leader dies
		if kind == bus.LinkConn {
			return time.Millisecond
		}
		return 0
	})
	go func() { forgotten <- c.nodes[0].ForgetAgent(t.Context(), "a") }()
	synctest.Wait()
	c.crash(2, network)
	if err := <-forgotten; err != nil {
		t.Fatal(err)
	}
	if got, err := a.send(0, a.group("INCR k")); err != ErrForgotten {
		t.Errorf("got %q, %v; want %v", got, err, ErrForgotten)
	}
}
