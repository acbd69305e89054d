package cluster

import (
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
)

// longElectionTimeout is a very long election timeout. A leader that is found within half of it was not found
// by silence.
const longElectionTimeout = 5 * time.Second

// crash ends a node as SIGKILL does: it hands nothing over, and its connections end.
func (c *testCluster) crash(i int, network *network) {
	n := c.nodes[i]
	n.fail(errors.New("crash"))
	for ended := false; !ended; {
		select {
		case <-n.Done():
			ended = true
		case <-time.After(10 * time.Millisecond):
			network.giveUp(n.config.ID)
		}
	}
	network.cut(n.config.ID, n.config.Bus)
	c.nodes[i] = nil
}

// lead makes node i the leader.
func (c *testCluster) lead(i int) {
	c.t.Helper()
	c.eventually(func() error {
		leader := c.leader()
		if leader == i {
			return nil
		}
		n := c.nodes[leader]
		server, _ := n.group.Member(c.config(i).ID)
		n.group.Raft().LeadershipTransferToServer(server.ID, server.Address).Error()
		return errors.New("another node leads")
	})
	c.ready()
}

// level waits until all logs end with the same entry.
func (c *testCluster) level() {
	c.t.Helper()
	c.eventually(func() error {
		for _, n := range c.nodes[1:] {
			if n.group.Raft().LastIndex() != c.nodes[0].group.Raft().LastIndex() {
				return errors.New("the logs differ")
			}
		}
		return nil
	})
}

// replaced checks that a write at node i succeeds without an election by silence.
func (c *testCluster) replaced(i int) {
	c.t.Helper()
	began := time.Now()
	c.write(i, "SET after crash")
	if took := time.Since(began); took > longElectionTimeout/2 {
		c.t.Errorf("a write waited %v: the dead leader was replaced by silence", took)
	}
}

// newNetworkedCluster starts three nodes whose messages a test can delay. They add no divergence check to the log, whose end decides elections.
func newNetworkedCluster(t *testing.T, electionTimeout time.Duration, change ...func(*Config)) (*testCluster, *network) {
	n := newNetwork(t)
	c := newCluster(t, 3, func(config *Config) {
		config.ElectionTimeout, config.DigestInterval = electionTimeout, 0
		n.alter(config)
		for _, f := range change {
			f(config)
		}
	})
	t.Cleanup(func() { // first, because closing nodes wait for each other
		n.slow(nil)
		for i := range c.nodes {
			n.giveUp(c.config(i).ID)
		}
	})
	return c, n
}

func TestCrashedLeaderIsReplacedAtOnce(t *testing.T) {
	synctest.Test(t, testCrashedLeaderIsReplacedAtOnce)
}

func testCrashedLeaderIsReplacedAtOnce(t *testing.T) {
	c, network := newNetworkedCluster(t, longElectionTimeout)
	c.lead(2)
	c.write(0, "SET before crash")
	c.crash(2, network)
	c.replaced(1)
}

// A handshake takes over a millisecond of processor time. So an election waits for none, and none runs beside it.
func TestElectionWithoutHandshakes(t *testing.T) { synctest.Test(t, testElectionWithoutHandshakes) }

func testElectionWithoutHandshakes(t *testing.T) {
	var first atomic.Pointer[time.Time] // when n1 or n2 has opened a connection to one of them
	var dead atomic.Value
	c := newCluster(t, 3, func(config *Config) {
		config.ElectionTimeout, config.Credentials = longElectionTimeout, credentials(t, oneSecret)
		dial := config.Dial
		config.Dial = func(address string, timeout time.Duration) (net.Conn, error) {
			if config.ID != "n3" && address != dead.Load() {
				now := time.Now()
				first.CompareAndSwap(nil, &now)
			}
			return dial(address, timeout)
		}
	})
	dead.Store(c.bus[2])
	c.lead(2)
	for i := range 2 { // raft has no connections then
		c.stop(i)
		c.start(i)
		c.ready()
	}
	time.Sleep(2 * time.Second) // until they have spare connections
	first.Store(nil)
	began := time.Now()
	c.crash(2, newNetwork(t))
	c.replaced(0)
	c.eventually(func() error {
		if first.Load() == nil {
			return errors.New("the new leader opens no further connection")
		}
		return nil
	})
	if after := first.Load().Sub(began); after < 100*time.Millisecond {
		t.Errorf("a handshake began %v after the crash", after)
	}
}

// A node that has led keeps raft's connections to the others. If a process has ended, such a
// connection must not cost the node the vote of the process that came after it.
func TestVoteOfRestartedNode(t *testing.T) { synctest.Test(t, testVoteOfRestartedNode) }

func testVoteOfRestartedNode(t *testing.T) {
	c, network := newNetworkedCluster(t, longElectionTimeout)
	c.lead(0)
	time.Sleep(longElectionTimeout/5 + 100*time.Millisecond) // until the first heartbeat
	c.lead(2)
	c.crash(1, network)
	c.start(1)
	c.ready()
	c.crash(2, network)
	c.replaced(0) // its id makes it the candidate
}

// If messages take longer than the followers usually wait for each other, the followers still must
// not both stand for election and split the votes.
func TestCrashedLeaderOnSlowNetwork(t *testing.T) { synctest.Test(t, testCrashedLeaderOnSlowNetwork) }

func testCrashedLeaderOnSlowNetwork(t *testing.T) {
	c, network := newNetworkedCluster(t, longElectionTimeout)
	c.lead(2)
	c.write(0, "SET a 1")
	network.slow(func(from, to string, kind byte) time.Duration {
		if kind == rpc.RaftConn {
			return 200 * time.Millisecond // a request for a vote comes later than the answer that its sender stands
		}
		return 60 * time.Millisecond
	})
	c.crash(2, network)
	c.replaced(1)
}

// The last entries of a dead leader may still be in flight to a follower's log while the
// followers compare. The follower that gets them has to stand for election, because it refuses its
// vote to the other.
func TestLastEntryOfCrashedLeader(t *testing.T) { synctest.Test(t, testLastEntryOfCrashedLeader) }

func testLastEntryOfCrashedLeader(t *testing.T) {
	c, network := newNetworkedCluster(t, longElectionTimeout)
	c.lead(2)
	c.write(0, "SET a 1")
	c.level()
	network.slow(func(from, to string, kind byte) time.Duration {
		switch {
		case kind == bus.LinkConn:
			return 0
		case from == "n3" && to == c.bus[0]:
			return -1
		case from == "n3" && to == c.bus[1]:
			return 100 * time.Millisecond
		}
		return 200 * time.Millisecond
	})
	last := c.nodes[1].group.Raft().LastIndex()
	leader := c.nodes[2].group.Raft()
	leader.Barrier(0) // writes an entry; do not wait for it
	c.eventually(func() error {
		if leader.LastIndex() == last {
			return errors.New("not stored yet")
		}
		return nil
	})
	c.crash(2, network)
	c.replaced(0)
	if got := c.nodes[1].group.Raft().LastIndex(); got <= last {
		t.Fatalf("n2 never got the entry")
	}
	if c.leader() != 1 {
		t.Errorf("n%d leads, whose log was shorter", c.leader()+1)
	}
}

// A follower may see the leader end while another node stands for election already. That happens
// when a leader has handed over and stopped. The follower must not stand against that node.
func TestElectionInProgress(t *testing.T) { synctest.Test(t, testElectionInProgress) }

func testElectionInProgress(t *testing.T) {
	c, network := newNetworkedCluster(t, longElectionTimeout)
	c.lead(2)
	c.write(0, "SET a 1")
	c.level()
	network.slow(func(from, to string, kind byte) time.Duration {
		switch {
		case kind == bus.LinkConn || from != "n2":
			return 0
		case to == c.bus[2]:
			return -1
		case to == c.bus[0]:
			return 300 * time.Millisecond
		}
		return 0
	})
	term := c.nodes[1].group.Raft().CurrentTerm()
	if err := c.nodes[1].transport.ForceElection(); err != nil {
		t.Fatal(err)
	}
	c.eventually(func() error {
		if c.nodes[1].group.Raft().CurrentTerm() == term {
			return errors.New("n2 does not stand yet")
		}
		return nil
	})
	c.crash(2, network)
	c.replaced(0)
	if got := c.nodes[0].group.Raft().CurrentTerm(); got != term+1 {
		t.Errorf("the election took %d terms", got-term)
	}
}

// However often the links to a living leader break, no election starts.
func TestBrokenLinksToLivingLeader(t *testing.T) { synctest.Test(t, testBrokenLinksToLivingLeader) }

func testBrokenLinksToLivingLeader(t *testing.T) {
	c, _ := newNetworkedCluster(t, longElectionTimeout)
	c.lead(2)
	term := c.nodes[2].group.Raft().CurrentTerm()
	for range 20 {
		for _, n := range c.nodes[:2] {
			c.eventually(func() error {
				l := n.peers.Link("n3")
				if l == nil {
					return errors.New("no link to the leader")
				}
				l.Close()
				return nil
			})
		}
		time.Sleep(10 * time.Millisecond)
	}
	c.write(0, "SET a 1")
	if got := c.nodes[2].group.Raft().CurrentTerm(); got != term || c.leader() != 2 {
		t.Errorf("n%d leads in term %d, n3 did in term %d", c.leader()+1, got, term)
	}
}

// A new leader does not know that entries in its log were committed and acknowledged until an entry
// of its own is. Until then it must not answer reads from what it knows.
func TestReadAfterElection(t *testing.T) { synctest.Test(t, testReadAfterElection) }

func testReadAfterElection(t *testing.T) {
	c, network := newNetworkedCluster(t, DefaultConfig().ElectionTimeout)
	c.lead(2)
	c.write(2, "SET k old")
	c.level()
	network.slow(func(from, to string, kind byte) time.Duration {
		switch {
		case kind == bus.LinkConn:
			return 0
		case from == "n3" && to == c.bus[1]:
			return -1 // only n1 gets the entry
		case from == "n1":
			return 200 * time.Millisecond // also for the first entry of its own term
		}
		return 0
	})
	c.write(2, "SET k new")
	c.crash(2, network)
	if got := c.read(0, "GET k"); got != string(fsm.BulkString("new")) {
		t.Errorf("n1 answers %q after its election", got)
	}
}

// A candidate that was told to stand, and hears from a leader of its own term, remembers that
// leader and stays a candidate. If the leader then dies, the candidate must not refuse its vote for
// ever. Here its vote is needed, because it is the only other node left, and its own log is too
// short to win.
func TestCandidateForgetsLeader(t *testing.T) { synctest.Test(t, testCandidateForgetsLeader) }

func testCandidateForgetsLeader(t *testing.T) {
	c, network := newNetworkedCluster(t, time.Second)
	c.lead(0)
	c.level()
	n1, n2, n3 := c.nodes[0].group.Raft(), c.nodes[1].group.Raft(), c.nodes[2].group.Raft()
	mute := func(names ...string) { // loses what these nodes send to n2, and what n2 sends to any node
		network.slow(func(from, to string, kind byte) time.Duration {
			if kind == rpc.RaftConn && (from == "n2") != (to == c.bus[1]) && (from == "n2" || slices.Contains(names, from)) {
				return -1
			}
			return 0
		})
	}
	until := func(what string, done func() bool) {
		t.Helper()
		c.eventually(func() error {
			if !done() {
				return errors.New(what)
			}
			return nil
		})
	}
	mute("n1")
	term := n1.CurrentTerm()
	if err := errors.Join(c.nodes[1].transport.ForceElection(), c.nodes[2].transport.ForceElection()); err != nil {
		t.Fatal(err)
	}
	until("n3 does not lead", func() bool { return n3.State() == raft.Leader && n3.CurrentTerm() == term+1 })
	until("n2 is no candidate that knows a leader", func() bool {
		_, leader := n2.LeaderWithID()
		return n2.State() == raft.Candidate && leader == "n3"
	})
	mute("n1", "n3")
	c.write(0, "SET a 1") // on n1 and n3
	if n1.LastIndex() <= n2.LastIndex() {
		t.Fatal("n2 has the entry")
	}
	c.crash(2, network)
	network.slow(nil)
	c.write(0, "SET a 2")
}
