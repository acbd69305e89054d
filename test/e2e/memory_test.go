//go:build long

package e2e

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

const (
	floodLimit = 16 << 20  // maxmemory, in bytes
	floodFits  = 8000      // sessions of each client that fit into it
	floodRSS   = 160 << 20 // resident bytes of a full node at most
)

// Clients store more sessions than fit into maxmemory. The policy decides whether the cluster refuses new
// sessions or deletes others for them. Either way all nodes have the same keys and stay below the
// limit, reads are not held up, and the nodes can restart.
func TestMemoryFull(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			c := startLimited(t, policy)
			f := &suite.Flood{Cluster: c, Value: suite.FloodValue, Pipeline: 250}
			refused, before := f.Store(t, floodFits)
			if refused > 0 {
				t.Fatalf("%d sessions were refused before memory was full", refused)
			}
			refused, wait := f.Store(t, 2*floodFits)
			t.Logf("a GET took %v before memory was full, and %v then; %d sessions were refused", before, wait, refused)
			// Other tests may have begun meanwhile.
			if wait > 5*before+50*time.Millisecond {
				need.TooSlow(t, "a GET took %v while memory was full, and %v before", wait, before)
			}
			if evicts := policy != "noeviction"; evicts == (refused > 0) {
				t.Errorf("%d sessions were refused", refused)
			}
			suite.Agree(t, c)
			wantLimited(t, c, policy)
			if policy == "noeviction" {
				wantUsable(t, f)
			}
			suite.RestartFull(t, c)
			for _, n := range c.Nodes {
				if rss, err := n.RSS(); err != nil || rss > floodRSS {
					t.Errorf("%s has %d MB of resident memory (%v), want at most %d MB", n, rss>>20, err, floodRSS>>20)
				}
			}
		})
	}
}

// At its start, a node reads whole segments of its log. That memory must not stay: it makes the pause after a kill longer.
func TestMemoryAfterRestart(t *testing.T) {
	t.Parallel()
	const segment = 16 << 20
	n := suite.Start(t).Nodes[0]
	before, err := n.RSS()
	if err := errors.Join(err, n.Kill(), n.Start(), n.WaitReady(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(5 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		rss, err := n.RSS()
		if err == nil && rss < before+segment/2 {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("an empty node has %d MB of resident memory (%v), and had %d MB before", rss>>20, err, before>>20)
		}
	}
}

// startLimited starts a cluster with the limit floodLimit. There are two ways to set it.
func startLimited(t *testing.T, policy string) *harness.Cluster {
	t.Helper()
	if policy == "noeviction" {
		c := suite.Start(t)
		suite.MustDo(t, c.Nodes[1], "CONFIG", "SET", "maxmemory", strconv.Itoa(floodLimit))
		return c
	}
	c := suite.Start(t, "--maxmemory", strconv.Itoa(floodLimit))
	suite.MustDo(t, c.Nodes[1], "CONFIG", "SET", "maxmemory-policy", policy)
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		info, err := c.Nodes[2].Info("memory")
		if err != nil {
			t.Fatal(err)
		}
		if info["maxmemory"] == strconv.Itoa(floodLimit) {
			return c
		}
		if time.Now().After(end) {
			t.Fatalf("maxmemory is %s", info["maxmemory"])
		}
	}
}

// wantLimited checks what the nodes say about their memory.
func wantLimited(t *testing.T, c *harness.Cluster, policy string) {
	t.Helper()
	var first int
	for i, n := range c.Nodes {
		info, err := n.Info()
		if err != nil {
			t.Fatal(err)
		}
		if info["maxmemory"] != strconv.Itoa(floodLimit) || info["maxmemory_policy"] != policy {
			t.Errorf("%s has maxmemory %s and maxmemory_policy %s", n, info["maxmemory"], info["maxmemory_policy"])
		}
		if evicted := info["evicted_keys"] != "0"; evicted != (policy != "noeviction") {
			t.Errorf("%s has evicted %s keys", n, info["evicted_keys"])
		}
		used, err := strconv.Atoi(info["used_memory_dataset"])
		if i == 0 {
			first = used
		}
		// The last write may go beyond the limit. Deleted keys may leave some room.
		if err != nil || used < floodLimit*9/10 || used > floodLimit*51/50 || used != first {
			t.Errorf("the keys take %s bytes on %s, and %d on %s; the limit is %d", info["used_memory_dataset"], n, first, c.Nodes[0], floodLimit)
		}
	}
}

// wantUsable checks that a full cluster refuses only commands that need memory. Once some sessions are
// deleted, it stores new ones.
func wantUsable(t *testing.T, f *suite.Flood) {
	t.Helper()
	for client, n := range f.Cluster.Nodes {
		if reply, err := n.Do(f.Command(client, f.Next)...); err != suite.MemoryIsFull {
			t.Errorf("SET at %s while memory is full: %v, %v", n, reply, err)
		}
		key := f.Command(client, 0)[1]
		if value := suite.MustDo(t, n, "GET", key); value != f.Value {
			t.Errorf("GET at %s: %v", n, value)
		}
		if reply := suite.MustDo(t, n, "EXPIRE", key, "7200"); reply != int64(1) {
			t.Errorf("EXPIRE at %s: %v", n, reply)
		}
	}
	const some = 3000 // they take more than the last write has gone beyond the limit
	remove := []string{"DEL"}
	for i := 1; i <= some; i++ {
		remove = append(remove, f.Command(0, i)[1])
	}
	if reply := suite.MustDo(t, f.Cluster.Nodes[0], remove...); reply != int64(some) {
		t.Errorf("DEL of %d sessions: %v", some, reply)
	}
	for client, n := range f.Cluster.Nodes {
		suite.MustDo(t, n, f.Command(client, f.Next)...)
	}
}
