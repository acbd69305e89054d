package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
)

// quarantined is a cluster for tests of the quarantine. Its leader gets the digests of the others only while checking, and no
// state is repaired while held.
type quarantined struct {
	*testCluster
	checking, held atomic.Bool
	answeredLate   atomic.Value // the id of a node that gets the replies to its own requests later than entries
}

const checkInterval = 100 * time.Millisecond

func newQuarantined(t *testing.T, size int) *quarantined {
	q := &quarantined{}
	q.held.Store(true)
	q.testCluster = newCluster(t, size, func(config *Config) {
		config.ElectionTimeout, config.DigestInterval = longElectionTimeout, checkInterval
		tapFrames(config, bus.LinkConn, rpc.Digest, q.checking.Load)
		dial, id := config.Dial, config.ID
		isLate := func() bool { return q.answeredLate.Load() == id }
		config.Dial = func(address string, timeout time.Duration) (net.Conn, error) {
			conn, err := dial(address, timeout)
			return withoutStates{lateReplies{conn, isLate}, &q.held}, err
		}
	})
	return q
}

// pauseChecks returns when no further comparison of the states will have a result.
func (q *quarantined) pauseChecks() {
	q.checking.Store(false)
	time.Sleep(time.Second)
}

// withoutStates is a connection that no node can ask for a state on while held.
type withoutStates struct {
	net.Conn
	held *atomic.Bool
}

func (c withoutStates) Write(b []byte) (int, error) {
	if c.held.Load() && bytes.HasPrefix(b, append([]byte(preamble), rpc.StateConn)) {
		return 0, errors.New("held")
	}
	return c.Conn.Write(b)
}

// lateReplies is a connection whose replies can take longer than a follower takes to learn of a commit.
type lateReplies struct {
	net.Conn
	isLate func() bool
}

func (c lateReplies) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.isLate() {
		time.Sleep(2 * checkInterval)
	}
	return n, err
}

// corrupt changes the value of k in the memory of only this node.
func corrupt(t *testing.T, n *Node) {
	t.Helper()
	if _, err := n.freeze(context.Background()); err != nil { // with all acknowledged writes
		t.Fatal(err)
	}
	n.replica.Lock()
	defer n.replica.Unlock()
	changed := bytes.ReplaceAll(wholeState(t, n.machine), []byte("right"), []byte("wrong"))
	clear(changed[len(changed)-8:]) // no checksum
	if err := n.machine.Restore(bytes.NewReader(changed)); err != nil {
		t.Fatal(err)
	}
	wantLocal(t, n, "wrong")
}

// wantLocal checks the value of k in a node's own state.
func wantLocal(t *testing.T, n *Node, value string) {
	t.Helper()
	replies, _ := n.machine.Read(0, 0, []fsm.Call{call("GET k")})
	if want := string(fsm.BulkString(value)); string(replies[0]) != want {
		t.Errorf("the state of %s has %q, want %q", n.env.NodeID, replies[0], want)
	}
}

// wantQuarantined waits until a node is quarantined and all others know it.
func (q *quarantined) wantQuarantined(i int) {
	q.t.Helper()
	id := q.nodes[i].env.NodeID
	q.checking.Store(true)
	q.eventually(func() error {
		for j, n := range q.nodes {
			if n == nil {
				continue
			}
			s := n.Status()
			if s.Diverged != (i == j) {
				return fmt.Errorf("n%d: %+v", j+1, s.Consistency)
			}
			for _, m := range s.Members {
				if m.Diverged != (m.ID == id) {
					return fmt.Errorf("n%d: %+v", j+1, m)
				}
			}
		}
		return nil
	})
	if err := q.nodes[i].Ready(); err != base.ErrDiverged {
		q.t.Errorf("a quarantined node is ready: %v", err)
	}
}

// wantRight checks that the clients of a node see the right value.
func (c *testCluster) wantRight(i int) {
	c.t.Helper()
	want := string(fsm.BulkString("right"))
	if got := c.read(i, "GET k"); got != want {
		c.t.Errorf("GET at n%d: %q", i+1, got)
	}
	replies, err := c.nodes[i].ReadLocal(context.Background(), []fsm.Call{call("GET k")}, 1)
	if err != nil || string(replies[0]) != want {
		c.t.Errorf("GET at n%d under READONLY: %q, %v", i+1, replies, err)
	}
	if got := c.write(i, "GETEX k PERSIST"); got != want {
		c.t.Errorf("GETEX at n%d: %q", i+1, got)
	}
	if got, _ := c.pipeline(i, "get k; SET other v; get k"); got != "$5 right +OK $5 right" {
		c.t.Errorf("a pipeline at n%d: %q", i+1, got)
	}
}

// wantRepaired waits until no node is quarantined any more, and checks that a restart changes
// nothing.
func (q *quarantined) wantRepaired(i int) {
	q.t.Helper()
	q.held.Store(false)
	q.ready()
	q.same()
	q.wantRight(i)
	q.eventually(func() error {
		if q.nodes[i].dir.Storage.Diverged() {
			return errors.New("the disk still says that the node is quarantined")
		}
		return nil
	})
	q.stop(i)
	q.start(i)
	if q.nodes[i].replica.Quarantined() {
		q.t.Error("a node whose state was repaired is quarantined after a restart")
	}
	q.ready()
	q.same()
}

// A follower whose state differs is found. Its clients still get right answers. It neither leads
// nor writes snapshots, even after a restart, until its state is repaired.
func TestDivergedFollower(t *testing.T) { synctest.Test(t, testDivergedFollower) }

func testDivergedFollower(t *testing.T) {
	q := newQuarantined(t, 3)
	q.write(0, "SET k right")
	i := (q.leader() + 1) % 3
	n := q.nodes[i]
	corrupt(t, n)
	if err := n.Save(context.Background()); err != nil { // before a check has noticed
		t.Fatal(err)
	}
	q.wantQuarantined(i)
	q.wantRight(i)
	q.write(i, "SET later v")
	if _, err := n.Snapshot(context.Background()); err != base.ErrDiverged {
		t.Errorf("a snapshot of the wrong state is returned: %v", err)
	}
	if err := n.Save(context.Background()); err != base.ErrDiverged {
		t.Errorf("a snapshot of the wrong state is saved: %v", err)
	}
	if err := n.Lead(context.Background()); err != base.ErrDiverged {
		t.Errorf("Lead: %v", err)
	}

	q.stop(i)
	q.start(i)
	if !q.nodes[i].replica.Quarantined() {
		t.Error("the quarantine ends with the process")
	}
	q.eventually(func() error { _, err := q.nodes[i].freeze(context.Background()); return err })
	wantLocal(t, q.nodes[i], "wrong") // from the snapshot
	q.wantRight(i)
	q.wantRepaired(i)
}

// A follower that lags passes on the leader's replies, quarantined or not. This one has applied its read index or its write
// by the time that the leader's reply comes, so only the quarantine keeps it from answering by itself.
func TestDivergedStateAnswersNothing(t *testing.T) { synctest.Test(t, testDivergedStateAnswersNothing) }

func testDivergedStateAnswersNothing(t *testing.T) {
	q := newQuarantined(t, 3)
	q.write(0, "SET k right")
	i := (q.leader() + 1) % 3
	corrupt(t, q.nodes[i])
	q.wantQuarantined(i)
	q.answeredLate.Store(q.nodes[i].env.NodeID)
	q.wantRight(i)
	wantLocal(t, q.nodes[i], "wrong")
}

// skipCounter is a Listener that records up to which entry it has been told to skip events.
type skipCounter struct {
	echo
	skipped atomic.Uint64
}

func (s *skipCounter) Skipped(index uint64) { s.skipped.Store(index) }

// A node whose state is wrong reports no events, and says so, or its subscribers would miss them silently.
func TestDivergedNodeReportsSkippedEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuarantined(t, 3)
		q.write(0, "SET k right")
		i, listener := (q.leader()+1)%3, &skipCounter{}
		q.nodes[i].Listen(listener)
		corrupt(t, q.nodes[i])
		q.wantQuarantined(i)
		before := q.nodes[i].machine.Index()
		q.write(i, "SET other 1")
		q.eventually(func() error {
			if skipped := listener.skipped.Load(); skipped <= before {
				return fmt.Errorf("the events up to entry %d are skipped, and the write follows entry %d", skipped, before)
			}
			return nil
		})
	})
}

func TestOnlyLeaderSendsState(t *testing.T) { synctest.Test(t, testOnlyLeaderSendsState) }

func testOnlyLeaderSendsState(t *testing.T) {
	c := newCluster(t, 2, undisturbed)
	lead := c.leader()
	if _, _, err := c.nodes[lead].bus.Dial(rpc.StateConn, c.bus[1-lead], "", longElectionTimeout); !errors.As(err, new(*bus.Refusal)) {
		t.Errorf("a follower answers %v", err)
	}
}

func wholeState(t *testing.T, m *fsm.Machine) []byte {
	t.Helper()
	var file bytes.Buffer
	if _, err := m.Snapshot().WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// A leader whose state differs hands over at once, even if raft makes it the leader again.
func TestDivergedLeader(t *testing.T) { synctest.Test(t, testDivergedLeader) }

func testDivergedLeader(t *testing.T) {
	q := newQuarantined(t, 3)
	q.write(0, "SET k right")
	i := q.leader()
	corrupt(t, q.nodes[i])
	q.wantQuarantined(i)
	if lead := q.leader(); lead == i {
		t.Fatalf("n%d still leads", i+1)
	}
	q.wantRight(i)
	term := q.nodes[i].group.Raft().CurrentTerm()
	if err := q.nodes[i].transport.ForceElection(); err != nil {
		t.Fatal(err)
	}
	q.eventually(func() error {
		if now := q.nodes[i].group.Raft().CurrentTerm(); now < term+2 {
			return fmt.Errorf("the term is %d and was %d: want one for its own election and one for another node's", now, term)
		}
		return nil
	})
	for range 20 {
		q.wantRight(i)
		q.wantRight((i + 1) % 3)
	}
	q.wantRepaired(i)
}

// When the leader stops, a quarantined node does not take its place.
func TestDivergedNodeIsNoSuccessor(t *testing.T) { synctest.Test(t, testDivergedNodeIsNoSuccessor) }

func testDivergedNodeIsNoSuccessor(t *testing.T) {
	q := newQuarantined(t, 3)
	q.write(0, "SET k right")
	lead := q.leader()
	i, fit := (lead+1)%3, (lead+2)%3
	corrupt(t, q.nodes[i])
	q.wantQuarantined(i)
	q.stop(lead)
	if got := q.leader(); got != fit {
		t.Errorf("n%d leads, want n%d", got+1, fit+1)
	}
	q.wantRight(i)
	q.start(lead)
	q.wantRepaired(i)
}

// If no majority has the same state, all nodes report that and continue.
func TestDisputed(t *testing.T) { synctest.Test(t, testDisputed) }

func testDisputed(t *testing.T) {
	q := newQuarantined(t, 2)
	q.write(0, "SET k right")
	corrupt(t, q.nodes[q.leader()])
	q.checking.Store(true)
	for i, n := range q.nodes {
		q.eventually(func() error {
			if s := n.Status(); !s.Disputed || s.Diverged {
				return fmt.Errorf("n%d: %+v", i+1, s.Consistency)
			}
			return nil
		})
		if err := n.Ready(); err != nil {
			t.Errorf("n%d: %v", i+1, err)
		}
	}
}
