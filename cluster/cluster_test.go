package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
)

// This is the one test here with TCP, the system's disk and real timers together.
func TestWriteAnywhereReadEverywhere(t *testing.T) {
	t.Parallel()
	c := newRealCluster(t, 3, nil)
	for round := range 100 {
		value := fmt.Sprint(round)
		if got := c.write(round%3, "SET k "+value); got != string(fsm.OK) {
			t.Fatalf("SET: %q", got)
		}
		for i := range c.nodes {
			if got := c.read(i, "GET k"); got != string(fsm.BulkString(value)) {
				t.Fatalf("round %d: GET at n%d: %q", round, i+1, got)
			}
		}
	}
	c.same()
}

// If replies are long, only the first reads are done, on every node.
func TestReadLimit(t *testing.T) { synctest.Test(t, testReadLimit) }

func testReadLimit(t *testing.T) {
	c := newCluster(t, 3, nil)
	calls := []fsm.Call{call("GET k"), call("GET k"), call("GET k")}
	for i, n := range c.nodes {
		c.write(c.leader(), "SET k 0123456789") // if followers do not have it yet, the leader reads
		for limit, want := range map[int]int{1: 1, 20: 2, 1000: 3} {
			replies, err := n.Read(context.Background(), calls, limit)
			if err != nil || len(replies) != want {
				t.Errorf("n%d: %d replies with the limit %d, want %d (%v)", i+1, len(replies), limit, want, err)
			}
		}
	}
}

func TestOneNode(t *testing.T) { synctest.Test(t, testOneNode) }

func testOneNode(t *testing.T) {
	c := newCluster(t, 1, nil)
	c.write(0, "SET k v")
	c.stop(0)
	c.start(0)
	c.ready()
	if got := c.read(0, "GET k"); got != string(fsm.BulkString("v")) {
		t.Fatalf("after a restart: %q", got)
	}
}

// throughLeaderChanges runs clients while the leader changes ten times, and then compares the nodes. Each
// client calls step with 0, 1, 2 and so on, until step returns false.
func (c *testCluster) throughLeaderChanges(clients int, step func(client, n int) bool) {
	c.t.Helper()
	stop := make(chan struct{})
	var steps atomic.Int64
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for n := 0; step(client, n); n++ {
				steps.Add(1)
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}
	for range 10 {
		enough := steps.Load() + 50
		c.eventually(func() error {
			if now := steps.Load(); now < enough && !c.t.Failed() {
				return fmt.Errorf("%d steps, want %d", now, enough)
			}
			return nil
		})
		c.eventually(func() error { return c.nodes[c.leader()].TransferLeadership(context.Background()) })
	}
	close(stop)
	running.Wait()
	c.same()
}

// Counters stay exact through changes of leader, although every request that was in flight is sent
// again.
func TestCountersThroughLeaderChanges(t *testing.T) {
	synctest.Test(t, testCountersThroughLeaderChanges)
}

func testCountersThroughLeaderChanges(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.throughLeaderChanges(8, func(client, n int) bool {
		got, want := c.write(client%3, fmt.Sprint("INCR counter", client)), string(fsm.Int(int64(n+1)))
		if got != want {
			t.Errorf("client %d: got %q, want %q", client, got, want)
		}
		return got == want
	})
}

// An entry may be applied just after its leader has learned that it leads no longer. The requests
// of other nodes in it are still answered, once. The reads between them do not run where the leader
// applies the requests again.
func TestAppliedAfterLeadershipWasLost(t *testing.T) {
	synctest.Test(t, testAppliedAfterLeadershipWasLost)
}

func testAppliedAfterLeadershipWasLost(t *testing.T) {
	c := newCluster(t, 3, nil)
	lead := c.leader()
	leader, follower := c.nodes[lead], (lead+1)%3
	c.write(follower, "SET k 1")
	time.Sleep(time.Second) // until a new cluster has written its own entries, so that the next one is the pipeline's

	releaseLeader := c.stall(lead)
	releaseFollower := c.stall(follower) // it would answer after applying the entry itself
	committed := leader.group.Raft().CommitIndex()
	got := make(chan string, 1)
	go func() { got <- firstOf(c.pipeline(follower, "get k; INCR k; get k")) }()
	commits := func(than uint64) {
		c.eventually(func() error {
			if now := leader.group.Raft().CommitIndex(); now <= than && len(got) == 0 {
				return fmt.Errorf("entry %d is the last committed", now)
			}
			return nil
		})
	}
	commits(committed)
	leader.leader.Set("") // raft still leads, which the node finds out within 100 ms
	releaseLeader()
	synctest.Wait()
	commits(committed + 1)            // it is sent again
	time.Sleep(10 * time.Millisecond) // until the answer of the leader has arrived
	releaseFollower()
	if got, want := <-got, "$1 1 :2 $1 2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := c.write(follower, "INCR k"), string(fsm.Int(3)); got != want {
		t.Errorf("then got %q, want %q", got, want)
	}
	c.same()
}

// Raft's pipelines can wait for ever to send to a follower when nobody reads its answers any more.
// A node that had led could then not be stopped. So the leader uses none.
func TestReplicationHasNoPipelines(t *testing.T) { synctest.Test(t, testReplicationHasNoPipelines) }

func testReplicationHasNoPipelines(t *testing.T) {
	c := newCluster(t, 2, nil)
	follower := c.nodes[1-c.leader()]
	p, err := c.nodes[c.leader()].transport.AppendEntriesPipeline(raft.ServerID(follower.env.NodeID), raft.ServerAddress(follower.address.Advertised()))
	if errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	sent := make(chan struct{})
	go func() {
		for range 10 {
			p.AppendEntries(&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
		}
		close(sent)
	}()
	select {
	case <-sent:
	case <-time.After(5 * time.Second):
		t.Error("a request waits for somebody to read the answers to others")
	}
}

// On every node, a key exists until its deadline, and not after it.
func TestDeadlines(t *testing.T) { synctest.Test(t, testDeadlines) }

func testDeadlines(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.write(0, "SET short v PX 200")
	c.write(0, "SET long v EX 1000")
	var deadline int64
	if _, err := fmt.Sscanf(c.read(0, "PEXPIRETIME short"), ":%d", &deadline); err != nil {
		t.Fatal(err)
	}
	c.eventually(func() (left error) {
		for i := range c.nodes {
			begun := time.Now().UnixMilli()
			got := c.read(i, "GET short")
			ended := time.Now().UnixMilli()
			switch {
			case got == string(fsm.Nil) && ended < deadline:
				t.Fatalf("n%d: gone %d ms before the deadline", i+1, deadline-ended)
			case got != string(fsm.Nil) && begun >= deadline:
				t.Fatalf("n%d: GET short: %q, asked %d ms after the deadline", i+1, got, begun-deadline)
			case got != string(fsm.Nil):
				left = fmt.Errorf("n%d still has the key", i+1)
			}
		}
		return left
	})
	for i := range c.nodes {
		if got := c.read(i, "GET long"); got != string(fsm.BulkString("v")) {
			t.Errorf("n%d: GET long: %q", i+1, got)
		}
	}
	c.hold(1)
}

// Keys vanish at their deadline even if no client asks for them, and no other entry tells the nodes the time.
func TestReapUnasked(t *testing.T) { synctest.Test(t, testReapUnasked) }

func testReapUnasked(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) { config.DigestInterval = 0 })
	c.write(0, "SET short v PX 200")
	c.hold(0)
}

// WAIT and WAITAOF count the disks that have what was acknowledged.
func TestWaitForDisks(t *testing.T) { synctest.Test(t, testWaitForDisks) }

func testWaitForDisks(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.write(0, "SET k v")
	for i, n := range c.nodes {
		if here, others, err := n.Wait(t.Context(), 1, 2); here != 1 || others != 2 || err != nil {
			t.Errorf("n%d: here %d, others %d, %v", i+1, here, others, err)
		}
	}
	c.stop((c.leader() + 1) % 3)
	i := c.leader()
	c.write(i, "SET k w")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if here, others, err := c.nodes[i].Wait(ctx, 1, 2); here != 1 || others != 1 || err != nil {
		t.Errorf("with one node stopped: here %d, others %d, %v", here, others, err)
	}
}

// A failure may come while the node is being closed. The race detector checks this.
func TestFailDuringClose(t *testing.T) { synctest.Test(t, testFailDuringClose) }

func testFailDuringClose(t *testing.T) {
	c := newCluster(t, 1, nil)
	n, cause := c.nodes[0], errors.New("cause")
	var closing sync.WaitGroup
	closing.Go(func() { n.fail(cause) })
	first := n.Close()
	closing.Wait()
	n.fail(errors.New("too late"))
	if first != nil && first != cause || n.Close() != first {
		t.Errorf("Close returns %v, and then %v", first, n.Close())
	}
}
