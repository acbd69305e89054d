package cluster

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const gb = 1 << 30

// keysBytes is what the keys may take of some memory that belongs to one node.
func keysBytes(memory int64) int64 { return (memory - 64<<20) / 2 }

// limited waits until all nodes have this limit.
func (c *testCluster) limited(want int64) {
	c.t.Helper()
	c.eventually(func() error {
		for i, n := range c.nodes {
			if got := n.Status().Memory.Limit; got != want {
				return fmt.Errorf("n%d: the limit is %d, want %d", i+1, got, want)
			}
		}
		return nil
	})
}

// The node with the least memory decides for all, also after it has started with other memory, and under
// another leader.
func TestSmallestNodeLimitsMemory(t *testing.T) { synctest.Test(t, testSmallestNodeLimitsMemory) }

func testSmallestNodeLimitsMemory(t *testing.T) {
	memory := map[string]int64{"n1": 8 * gb, "n2": 2 * gb, "n3": 4 * gb}
	c := newCluster(t, 3, func(config *Config) {
		config.Memory = Memory{Bytes: memory[config.ID], Host: config.ID}
	})
	c.limited(keysBytes(2 * gb))
	for _, bytes := range []int64{gb, 6 * gb} {
		c.stop(1)
		memory["n2"] = bytes
		c.start(1)
		c.ready()
		c.limited(keysBytes(min(bytes, 4*gb)))
		c.eventually(func() error { return c.nodes[c.leader()].TransferLeadership(t.Context()) })
	}
	c.write(0, "CONFIG SET maxmemory 1000000")
	c.limited(1000000)
	c.write(0, "CONFIG SET maxmemory 0")
	c.limited(keysBytes(4 * gb))
	c.same()
}

// The limit follows the memory of a running node down and up, whether that node leads or not.
func TestResizedNodeLimitsMemory(t *testing.T) { synctest.Test(t, testResizedNodeLimitsMemory) }

func testResizedNodeLimitsMemory(t *testing.T) {
	var shares sync.Map // the latest bytes of each node
	c := newCluster(t, 3, func(config *Config) {
		config.Memory = Memory{Bytes: 4 * gb, Host: config.ID}
		config.MemoryShare = func(bytes int64) { shares.Store(config.ID, bytes) }
	})
	for i, n := range c.nodes {
		id := fmt.Sprint("n", i+1)
		for _, bytes := range []int64{gb, 8 * gb} {
			n.SetMemory(Memory{Bytes: bytes, Host: id})
			time.Sleep(3 * time.Second)
			want := min(bytes, 4*gb)
			if i == len(c.nodes)-1 { // the others have been enlarged already
				want = bytes
			}
			c.limited(keysBytes(want))
			if share, _ := shares.Load(id); share != bytes {
				t.Errorf("%s has a share of %d bytes, want %d", id, share, bytes)
			}
		}
	}
}

// A node of version 1 would accept commands that the others refuse, so that version has no limit.
func TestNoMemoryLimitAtVersion1(t *testing.T) { synctest.Test(t, testNoMemoryLimitAtVersion1) }

func testNoMemoryLimitAtVersion1(t *testing.T) {
	c := newCluster(t, 1, func(config *Config) { config.Memory, config.MaxClusterVersion = Memory{Bytes: gb}, 1 })
	time.Sleep(3 * time.Second)
	if s := c.nodes[0].Status(); s.LimitsMemory || s.KnowsMoves || s.Memory.Limit != 0 {
		t.Errorf("settings allowed: %v, maintenance notifications: %v, limit %d", s.LimitsMemory, s.KnowsMoves, s.Memory.Limit)
	}
}

// Nodes on one machine share its memory.
func TestMemoryShare(t *testing.T) { synctest.Test(t, testMemoryShare) }

func testMemoryShare(t *testing.T) {
	shares := make(chan string, 100)
	c := newCluster(t, 3, func(config *Config) {
		config.Memory = Memory{Bytes: 6 * gb, Host: "all"}
		config.MemoryShare = func(bytes int64) { shares <- fmt.Sprint(config.ID, " ", bytes/gb) }
	})
	c.limited(keysBytes(2 * gb))
	last := map[string]string{}
	c.eventually(func() error {
		for len(shares) > 0 {
			id, share, _ := strings.Cut(<-shares, " ")
			last[id] = share
		}
		if got := fmt.Sprint(last); got != "map[n1:2 n2:2 n3:2]" {
			return fmt.Errorf("the shares are %s GB", got)
		}
		return nil
	})
}

// A node defragments when its process says that the heap has too many holes.
func TestFragmentedNodeDefragments(t *testing.T) { synctest.Test(t, testFragmentedNodeDefragments) }

func testFragmentedNodeDefragments(t *testing.T) {
	var unused atomic.Int64
	var log logged
	c := newCluster(t, 1, func(config *Config) {
		config.Logger = slog.New(slog.NewTextHandler(&log, nil))
		config.Fragmentation = func() (int64, int64) { return unused.Load(), 1000 }
	})
	c.write(0, "SET k v") // the only key is alone on its page
	time.Sleep(time.Second)
	if strings.Contains(log.String(), "memory defragmented") {
		t.Error("the node has defragmented a heap without holes")
	}
	unused.Store(2000)
	time.Sleep(time.Second)
	if !strings.Contains(log.String(), "memory defragmented") {
		t.Error("the node has not defragmented")
	}
}

// Each node tells its process the size of its keys, by which the garbage collector is paced.
func TestMemoryUsed(t *testing.T) { synctest.Test(t, testMemoryUsed) }

func testMemoryUsed(t *testing.T) {
	const size = 100_000
	var told sync.Map // the latest bytes of each node
	c := newCluster(t, 3, func(config *Config) {
		config.MemoryUsed = func(bytes int64) { told.Store(config.ID, bytes) }
	})
	c.write(0, "SET k "+strings.Repeat("x", size))
	c.eventually(func() error {
		for _, id := range []string{"n1", "n2", "n3"} {
			if bytes, ok := told.Load(id); !ok || bytes.(int64) < size {
				return fmt.Errorf("%s has reported %v bytes", id, bytes)
			}
		}
		return nil
	})
}
