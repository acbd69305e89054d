package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
)

// testCluster is a cluster of nodes in one process. Each has its own directory, and a TCP port on
// the loopback interface.
type testCluster struct {
	t     testing.TB
	dir   string
	bus   []string
	nodes []*Node // nil while a node is down
	alter func(*Config)
}

func newCluster(t testing.TB, size int, alter func(*Config)) *testCluster {
	t.Helper()
	c := &testCluster{t: t, dir: t.TempDir(), nodes: make([]*Node, size), alter: alter}
	for range size {
		c.bus = append(c.bus, freeAddress(t))
	}
	for i := range c.nodes {
		c.start(i)
	}
	t.Cleanup(func() {
		for i := range c.nodes {
			c.stop(i)
		}
	})
	c.ready()
	return c
}

// Each test node gets the next of these ports. The first one is random, because tests of several
// checkouts may run at the same time. The kernel gives none of these ports to programs that let it
// choose, and package harness uses others. So a port is still free when a node comes back to it.
const firstPort, ports = 23000, 8000

var portsBefore, portsGiven = rand.Int64N(ports), new(atomic.Int64)

func freeAddress(t testing.TB) string {
	t.Helper()
	for range ports {
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+(portsBefore+portsGiven.Add(1))%ports)
		if listener, err := net.Listen("tcp", address); err == nil {
			listener.Close()
			return address
		}
	}
	t.Fatalf("no free port from %d to %d", firstPort, firstPort+ports-1)
	return ""
}

func (c *testCluster) config(i int) Config {
	config := DefaultConfig()
	config.ID = fmt.Sprintf("n%d", i+1)
	config.Dir = filepath.Join(c.dir, config.ID)
	config.Bus = c.bus[i]
	if len(c.bus) > 1 {
		config.Join = c.bus
		config.BootstrapExpect = len(c.bus)
	}
	config.Logger = slog.New(slog.NewTextHandler(testLog(), &slog.HandlerOptions{Level: slog.LevelDebug}))
	if c.alter != nil {
		c.alter(&config)
	}
	return config
}

// undisturbed is for tests that need the leader to stay, or count its entries. On a busy machine the default timeout causes
// elections, and a test may last until the first divergence check, which adds an entry after six seconds.
func undisturbed(config *Config) { config.ElectionTimeout, config.DigestInterval = patience, 0 }

// testLog returns where nodes write their log: nowhere, unless HOLDFAST_TEST_LOG is set.
func testLog() io.Writer {
	if os.Getenv("HOLDFAST_TEST_LOG") != "" {
		return os.Stderr
	}
	return io.Discard
}

func (c *testCluster) start(i int) {
	c.t.Helper()
	n, err := Open(context.Background(), c.config(i))
	if err != nil {
		c.t.Fatalf("open n%d: %v", i+1, err)
	}
	c.nodes[i] = n
}

func (c *testCluster) stop(i int) {
	if c.nodes[i] != nil {
		c.nodes[i].Close()
		c.nodes[i] = nil
	}
}

// ready waits until every running node is ready.
func (c *testCluster) ready() {
	c.t.Helper()
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		c.eventually(func() error {
			if err := n.Ready(); err != nil {
				return fmt.Errorf("n%d: %w", i+1, err)
			}
			return nil
		})
	}
}

func (c *testCluster) eventually(f func() error) {
	c.t.Helper()
	deadline := time.Now().Add(time.Minute)
	for {
		err := f()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// leader returns the index of the node that leads.
func (c *testCluster) leader() (leader int) {
	c.t.Helper()
	c.eventually(func() error {
		for i, n := range c.nodes {
			if n != nil && n.leader.isSelf() {
				leader = i
				return nil
			}
		}
		return fmt.Errorf("no leader")
	})
	return leader
}

func call(line string) fsm.Call { return fsm.Call{Args: bytes.Fields([]byte(line))} }

func (c *testCluster) write(i int, line string) string {
	c.t.Helper()
	replies, err := c.nodes[i].Write(context.Background(), []fsm.Request{{Calls: []fsm.Call{call(line)}}}, 1<<20)
	if err != nil {
		c.t.Fatalf("%.80s at n%d: %v", line, i+1, err)
	}
	return string(replies[0])
}

func (c *testCluster) read(i int, line string) string {
	c.t.Helper()
	replies, err := c.nodes[i].Read(context.Background(), []fsm.Call{call(line)}, 1)
	if err != nil {
		c.t.Fatalf("%s at n%d: %v", line, i+1, err)
	}
	return string(replies[0])
}

// same checks that all nodes have the same keyspace.
func (c *testCluster) same() {
	c.t.Helper()
	digests := map[string][]string{}
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		digest, err := n.Digest(context.Background())
		if err != nil {
			c.t.Fatal(err)
		}
		digests[digest] = append(digests[digest], strconv.Itoa(i+1))
	}
	if len(digests) != 1 {
		c.t.Fatalf("nodes differ: %v", digests)
	}
}

// hold waits until every node has this number of keys in database 0.
func (c *testCluster) hold(keys int) {
	c.t.Helper()
	c.eventually(func() error {
		for i, n := range c.nodes {
			if got, _ := n.machine.Keys(0); got != keys {
				return fmt.Errorf("n%d has %d keys, want %d", i+1, got, keys)
			}
		}
		return nil
	})
}

func TestWriteAnywhereReadEverywhere(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil)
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
func TestReadLimit(t *testing.T) {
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

func TestOneNode(t *testing.T) {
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

// Counters stay exact through changes of leader, although every request that was on its way is sent
// again.
func TestCountersThroughLeaderChanges(t *testing.T) {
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
	c := newCluster(t, 3, nil)
	lead := c.leader()
	leader, follower := c.nodes[lead], (lead+1)%3
	c.write(follower, "SET k 1")

	hold := func(n *Node) (release func()) {
		n.applyMu.Lock()
		return sync.OnceFunc(n.applyMu.Unlock)
	}
	releaseLeader := hold(leader)
	defer releaseLeader()
	releaseFollower := hold(c.nodes[follower]) // it would answer after applying the entry itself
	defer releaseFollower()
	committed := leader.raft().CommitIndex()
	got := make(chan string, 1)
	go func() { got <- firstOf(c.pipeline(follower, "get k; INCR k; get k")) }()
	commits := func(than uint64) {
		c.eventually(func() error {
			if now := leader.raft().CommitIndex(); now <= than && len(got) == 0 {
				return fmt.Errorf("entry %d is the last committed", now)
			}
			return nil
		})
	}
	commits(committed)
	leader.leader.set("") // raft still leads, which the node finds out within 100 ms
	releaseLeader()
	for deadline := time.Now().Add(time.Second); leader.machine.Index() <= committed && time.Now().Before(deadline); {
		leader.leader.set("") // in case it finds out before it applies the entry
	}
	commits(committed + 1) // it is sent again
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
func TestReplicationHasNoPipelines(t *testing.T) {
	c := newCluster(t, 2, nil)
	follower := c.nodes[1-c.leader()]
	p, err := c.nodes[c.leader()].transport.AppendEntriesPipeline(raft.ServerID(follower.identity.NodeID), raft.ServerAddress(follower.advertised()))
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
func TestDeadlines(t *testing.T) {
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
func TestReapUnasked(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) { config.DigestInterval = 0 })
	c.write(0, "SET short v PX 200")
	c.hold(0)
}

// WAIT and WAITAOF count the disks that have what was acknowledged.
func TestWaitForDisks(t *testing.T) {
	t.Parallel()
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
	c.eventually(func() error { // a busy machine may need longer to ask for the leader
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if here, others, err := c.nodes[i].Wait(ctx, 1, 2); here != 1 || others != 1 || err != nil {
			return fmt.Errorf("with one node stopped: here %d, others %d, %v", here, others, err)
		}
		return nil
	})
}
