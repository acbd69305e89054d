package cluster

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/transport"
)

// A follower that has missed many single writes receives them in few requests. When it restarts with them in its own log,
// it applies them without waiting for raft to repeat its commit index.
func TestFollowerWithBacklog(t *testing.T) { synctest.Test(t, testFollowerWithBacklog) }

func testFollowerWithBacklog(t *testing.T) {
	const writes, lead, behind = 7000, 0, 1
	const raftRepeat = 50 * time.Millisecond // raft's CommitTimeout
	var requests atomic.Int32
	c := newCluster(t, 3, func(config *Config) {
		tapFrames(config, rpc.EntriesConn, 1, func() bool { return requests.Add(1) > 0 })
	})
	c.lead(lead)
	c.stop(behind)
	for range writes {
		c.write(lead, "INCR n")
	}
	last := c.nodes[lead].machine.Index()
	// applying restarts the follower, and returns the virtual time from its first write to its last.
	applying := func() time.Duration {
		c.start(behind)
		await := func(index uint64) time.Time {
			for deadline := time.Now().Add(time.Minute); c.nodes[behind].machine.Index() < index; time.Sleep(time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatalf("the follower has not applied entry %d", index)
				}
			}
			return time.Now()
		}
		first := await(last - writes + 1)
		return await(last).Sub(first)
	}

	requests.Store(0)
	applying()
	if got := requests.Load(); got > writes/transport.MaxAppendEntries/3 {
		t.Errorf("%d entries took %d requests", writes, got)
	}
	c.same()
	c.stop(behind)
	if took := applying(); took > raftRepeat/2 {
		t.Errorf("applying its own log took the follower %v", took)
	}
	c.same()
}
