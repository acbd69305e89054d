package disks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/test/kit/virtual"
	"holdfast/test/kit/wait"
)

// The nodes, by their index. Faults begin with a call of n1.
const n1, n2, n3 = 0, 1, 2

// testCluster is a cluster on a virtual network, with its files on the system's disk. Its steps carry on when a node fails or a
// write is refused, because the checks follow afterwards.
type testCluster struct {
	t          *testing.T
	dir        string
	log        *slog.Logger
	network    *virtual.Network
	maxVersion int
	nodes      []*cluster.Node // nil while a node is down

	exits        []error  // why nodes have ended or refused to start
	writes       int      // how many writes were tried
	acknowledged []string // the keys of the writes that succeeded
}

// A segment of the log takes ten values.
const segmentBytes, valueBytes = 128 << 10, 12 << 10

func newCluster(t *testing.T, dir string, size int) *testCluster {
	c := &testCluster{t: t, dir: dir, nodes: make([]*cluster.Node, size), network: virtual.NewNetwork(rand.New(rand.NewPCG(1, 2)))}
	c.log = slog.New(slog.NewTextHandler(t.Output(), nil))
	c.network.Level(100 * time.Microsecond)
	t.Cleanup(func() {
		c.stop(c.all()...)
		time.Sleep(time.Minute) // until the nodes' last timers have ended
	})
	return c
}

func (c *testCluster) all() []int { return []int{n1, n2, n3}[:len(c.nodes)] }

func host(i int) string { return fmt.Sprint("10.0.0.", i+1) }

func (c *testCluster) config(i int) cluster.Config {
	config := cluster.DefaultConfig()
	config.ID = fmt.Sprint("n", i+1)
	config.Dir, config.Bus, config.Logger = filepath.Join(c.dir, config.ID), host(i)+":17000", c.log
	config.SegmentBytes, config.TrailingLogs, config.SnapshotRetain = segmentBytes, 2, 1
	config.CommitTimeout, config.MaxClusterVersion = 2*time.Second, c.maxVersion
	if len(c.nodes) > 1 {
		config.Join = []string{host(n1) + ":17000", host(n2) + ":17000", host(n3) + ":17000"}
	}
	alive := func() bool { return true }
	config.Listen = func(at string) (net.Listener, error) { return c.network.Listen(host(i), at, alive) }
	config.Dial = func(to string, timeout time.Duration) (net.Conn, error) {
		return c.network.Dial(host(i), to, timeout, alive)
	}
	return config
}

// start starts those of the given nodes that are down.
func (c *testCluster) start(nodes ...int) {
	for _, i := range nodes {
		if c.node(i) != nil {
			continue
		}
		n, err := cluster.Open(context.Background(), c.config(i))
		if err != nil {
			c.exits = append(c.exits, err)
		}
		c.nodes[i] = n
	}
}

func (c *testCluster) stop(nodes ...int) {
	for _, i := range nodes {
		if c.nodes[i] == nil {
			continue
		}
		if err := c.nodes[i].Close(); err != nil {
			c.exits = append(c.exits, err)
		}
		c.nodes[i] = nil
	}
}

// node returns a node, or nil if it is down or has ended by itself.
func (c *testCluster) node(i int) *cluster.Node {
	if n := c.nodes[i]; n != nil {
		select {
		case <-n.Done():
			c.stop(i)
		default:
		}
	}
	return c.nodes[i]
}

func (c *testCluster) running() (nodes []int) {
	for _, i := range c.all() {
		if c.node(i) != nil {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// setCut cuts a node off from the others, or connects it again.
func (c *testCluster) setCut(cut bool, i int) {
	for _, other := range c.all() {
		c.network.SetCut(cut, virtual.Wire{From: host(i), To: host(other)}, virtual.Wire{From: host(other), To: host(i)})
	}
}

// ready returns nil if all running nodes are ready.
func (c *testCluster) ready() (err error) {
	for _, i := range c.running() {
		err = errors.Join(err, c.nodes[i].Ready())
	}
	return err
}

// settle gives the running nodes a few seconds to become ready.
func (c *testCluster) settle() {
	wait.Within(5*time.Second, c.ready) // wall time: none, because scenarios run in a bubble
}

// form starts all nodes, and makes one of them the leader.
func (c *testCluster) form(leader int) {
	c.start(c.all()...)
	wait.For(c.t, c.ready)
	wait.Until(c.t, "the chosen leader", func() bool {
		c.lead(leader)
		return c.nodes[leader].LeaderTerm() > 0
	})
	c.write(leader, 1)
}

func (c *testCluster) lead(i int) {
	if n := c.node(i); n != nil {
		n.Lead(context.Background())
	}
}

func (c *testCluster) save(i int) {
	if n := c.node(i); n != nil {
		n.Save(context.Background())
	}
}

func command(words ...string) []fsm.Call {
	var call fsm.Call
	for _, word := range words {
		call.Args = append(call.Args, []byte(word))
	}
	return []fsm.Call{call}
}

func valueOf(key string) string { return strings.Repeat(key, valueBytes/len(key)) }

// write sets new keys at a node, and reports whether all writes were acknowledged. It gives up after the first that is not.
func (c *testCluster) write(i, keys int) bool {
	for range keys {
		n := c.node(i)
		if n == nil {
			return false
		}
		c.writes++
		key := fmt.Sprint("key", c.writes)
		replies, err := n.Write(context.Background(), []fsm.Request{{Calls: command("SET", key, valueOf(key))}}, 1<<20)
		if err != nil || string(replies[0]) != "+OK\r\n" {
			return false
		}
		c.acknowledged = append(c.acknowledged, key)
	}
	return true
}

// mustRead waits until each running node answers reads, and checks that it has every acknowledged write.
func (c *testCluster) mustRead(when string) {
	c.t.Helper()
	for _, i := range c.running() {
		for _, key := range c.acknowledged {
			var replies []fsm.Reply
			err := wait.Within(time.Minute, func() (err error) {
				replies, err = c.nodes[i].Read(context.Background(), command("GET", key), 1<<20)
				return err
			})
			if err != nil {
				c.t.Fatalf("%s, n%d answers no read: %v", when, i+1, err)
			}
			if !strings.Contains(string(replies[0]), valueOf(key)) {
				c.t.Fatalf("%s, n%d has lost the acknowledged %s: %.40q", when, i+1, key, replies[0])
			}
		}
	}
}

// mustAnswerWrites waits until each running node accepts a write, or refuses it because of the full disks.
func (c *testCluster) mustAnswerWrites(when string) {
	c.t.Helper()
	for _, i := range c.running() {
		err := wait.Within(time.Minute, func() error {
			_, err := c.nodes[i].Write(context.Background(), []fsm.Request{{Calls: command("INCR", "counter")}}, 1<<20)
			if errors.Is(err, cluster.ErrDiskFull) {
				return nil
			}
			return err
		})
		if err != nil {
			c.t.Fatalf("%s, a write at n%d: %v", when, i+1, err)
		}
	}
}

// mustStart starts nodes, and fails the test if one refuses or any node has ended.
func (c *testCluster) mustStart(when string, nodes ...int) {
	c.t.Helper()
	c.start(nodes...)
	c.mustNotHaveExited(when)
}

func (c *testCluster) mustNotHaveExited(when string) {
	c.t.Helper()
	c.running()
	if len(c.exits) > 0 {
		c.t.Fatalf("%s, a node has ended: %v", when, errors.Join(c.exits...))
	}
}
