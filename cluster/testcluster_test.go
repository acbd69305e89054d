package cluster

import (
	"bytes"
	"context"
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
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
	"holdfast/test/kit/wait"
)

// testCluster is a cluster of nodes in one process.
type testCluster struct {
	t     testing.TB
	dir   string
	bus   []string
	nodes []*Node // nil while a node is down
	alter func(*Config)

	lan    *virtual.Network // nil: TCP on the loopback interface
	disk   *virtual.Disk    // nil: the system's. All nodes share it, each with its own directory.
	hosts  int              // how many addresses were given out
	stalls sync.Map         // by bus address, a channel that the node waits for before it applies an entry
}

// newCluster starts a cluster on the network and the disk of package virtual, and returns when it is ready. Call it in a bubble
// of testing/synctest: there no timer ends because the machine is slow.
func newCluster(t *testing.T, size int, alter func(*Config)) *testCluster {
	t.Helper()
	return newSite(t).form(size, alter)
}

// newSite returns what a cluster of newCluster runs on, without a node.
func newSite(t *testing.T) *testCluster {
	seed := need.Seed(t)
	c := &testCluster{t: t, dir: "/data", lan: virtual.NewNetwork(rand.New(rand.NewPCG(seed, 0))), disk: virtual.NewDisk(rand.New(rand.NewPCG(seed, 1)))}
	c.lan.Level(100 * time.Microsecond)
	c.disk.Pace.Store(0)
	t.Cleanup(func() { time.Sleep(time.Minute) }) // after the nodes have stopped: until their last timers have ended
	return c
}

// onSystemDisk keeps the files on the system's disk, for tests of what the simulated one replaces: Bolt, raft's snapshot store
// and the hard links of a recovery. Virtual time waits for the system's calls, so their speed does not matter.
func (c *testCluster) onSystemDisk() *testCluster {
	c.dir, c.disk = c.t.TempDir(), nil
	return c
}

// newRealCluster is newCluster in real time, with TCP and the system's disk. An election may happen at any moment.
func newRealCluster(t testing.TB, size int, alter func(*Config)) *testCluster {
	t.Helper()
	c := &testCluster{t: t}
	return c.onSystemDisk().form(size, alter)
}

// form starts the nodes, which stop when the test ends.
func (c *testCluster) form(size int, alter func(*Config)) *testCluster {
	c.t.Helper()
	c.nodes, c.alter = make([]*Node, size), alter
	for range size {
		c.bus = append(c.bus, c.newAddress())
	}
	c.t.Cleanup(func() {
		for i := range c.nodes {
			c.stop(i)
		}
	})
	for i := range c.nodes {
		c.start(i)
	}
	c.ready()
	return c
}

// Each node with TCP gets the next of these ports. The first one is random, because tests of several
// checkouts may run at the same time. The kernel gives none of these ports to programs that let it
// choose, and package harness uses others. So a port is still free when a node comes back to it.
const firstPort, ports = 23000, 8000

var portsBefore, portsGiven = rand.Int64N(ports), new(atomic.Int64)

// newAddress returns an address for the bus of another node. On the virtual network, each node has a host of its own.
func (c *testCluster) newAddress() string {
	c.t.Helper()
	if c.lan != nil {
		c.hosts++
		return fmt.Sprintf("10.0.0.%d:17000", c.hosts)
	}
	for range ports {
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+(portsBefore+portsGiven.Add(1))%ports)
		if listener, err := net.Listen("tcp", address); err == nil {
			listener.Close()
			return address
		}
	}
	c.t.Fatalf("no free port from %d to %d", firstPort, firstPort+ports-1)
	return ""
}

// config returns the configuration of a member.
func (c *testCluster) config(i int) Config {
	config := c.lone(fmt.Sprintf("n%d", i+1), c.bus[i])
	if len(c.bus) > 1 {
		config.Join = c.bus
		config.BootstrapExpect = len(c.bus)
	}
	if c.alter != nil {
		c.alter(&config)
	}
	return config
}

// lone returns the configuration of a node that knows no other.
func (c *testCluster) lone(id, bus string) Config {
	config := DefaultConfig()
	config.ID, config.Dir, config.Bus = id, filepath.Join(c.dir, id), bus
	config.Logger = slog.New(slog.NewTextHandler(testLog(), &slog.HandlerOptions{Level: slog.LevelDebug}))
	config.MemoryShort = func() bool {
		if released, ok := c.stalls.Load(bus); ok {
			<-released.(chan struct{})
		}
		return false
	}
	if c.disk != nil {
		config.FS = c.disk
		config.SegmentBytes = 256 << 10 // the simulated disk keeps reserved space in memory
	}
	if c.lan != nil {
		host, _, _ := net.SplitHostPort(bus)
		alive := func() bool { return true }
		config.Listen = func(at string) (net.Listener, error) { return c.lan.Listen(host, at, alive) }
		config.Dial = func(to string, timeout time.Duration) (net.Conn, error) {
			return c.lan.Dial(host, to, timeout, alive)
		}
	}
	return config
}

// newcomer returns the configuration of a node that is no member, with an empty directory and the members' addresses.
func (c *testCluster) newcomer(id string) Config {
	config := c.lone(id, c.newAddress())
	config.Dir = filepath.Join(c.dir, fmt.Sprint("newcomer", c.hosts))
	config.Join = c.bus
	return config
}

// open starts a node that stops when the test ends.
func (c *testCluster) open(config Config) *Node {
	c.t.Helper()
	n, err := Open(context.Background(), config)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { n.Close() })
	return n
}

// connect opens a connection to the bus of node i, from a host that has no node.
func (c *testCluster) connect(i int) net.Conn {
	c.t.Helper()
	conn, err := c.lone("", "10.0.1.1:0").Dial(c.bus[i], time.Minute)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { conn.Close() })
	return conn
}

// stall keeps node i from applying entries until release is called. It uses the pause for lack of memory, because virtual time
// would stand still while the node waits for a mutex.
func (c *testCluster) stall(i int) (release func()) {
	released := make(chan struct{})
	c.stalls.Store(c.nodes[i].config.Bus, released)
	c.holdSnapshot(i)
	release = sync.OnceFunc(func() { close(released) })
	c.t.Cleanup(release)
	return release
}

// holdSnapshot begins a snapshot at node i, and never writes it.
func (c *testCluster) holdSnapshot(i int) (release func()) {
	c.t.Helper()
	held, err := c.nodes[i].applier.Snapshot()
	if err != nil {
		c.t.Fatal(err)
	}
	return sync.OnceFunc(held.Release)
}

// undisturbed is for tests that need the leader to stay although they delay it, or that count its entries: the divergence
// check adds one every six seconds.
func undisturbed(config *Config) {
	config.ElectionTimeout, config.DigestInterval = longElectionTimeout, 0
}

// inBubble runs a subtest in virtual time.
func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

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
	wait.For(c.t, f)
}

// leader returns the index of the node that leads.
func (c *testCluster) leader() (leader int) {
	c.t.Helper()
	c.eventually(func() error {
		for i, n := range c.nodes {
			if n != nil && n.leader.IsSelf() {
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
