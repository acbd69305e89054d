package cluster

import (
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/transport"
	"holdfast/cluster/storage"
)

// appendCounter counts the writes to the segments of a log.
type appendCounter struct {
	storage.FS
	appends *atomic.Int32
}

type countedSegment struct {
	storage.File
	appends *atomic.Int32
}

func (d appendCounter) Open(path string, flag int) (storage.File, error) {
	f, err := d.FS.Open(path, flag)
	if err != nil || filepath.Ext(path) != ".wal" {
		return f, err
	}
	return countedSegment{f, d.appends}, nil
}

func (f countedSegment) WriteAt(b []byte, offset int64) (int, error) {
	f.appends.Add(1)
	return f.File.WriteAt(b, offset)
}

// A follower that has missed many single writes receives them in few appends. When it restarts with them in its own log,
// it applies them without waiting for raft to repeat its commit index.
func TestFollowerWithBacklog(t *testing.T) { synctest.Test(t, testFollowerWithBacklog) }

func testFollowerWithBacklog(t *testing.T) {
	const writes, lead, behind = 30_000, 0, 1
	const raftRepeat = 50 * time.Millisecond // raft's CommitTimeout
	var appends atomic.Int32
	c := newCluster(t, 3, func(config *Config) { config.SnapshotBytes, config.FS = 1<<30, appendCounter{config.FS, &appends} })
	c.lead(lead)
	c.stop(behind)
	c.write(lead, "INCR n")
	var write raft.Log // repeating its entry is much quicker than new requests
	if err := c.nodes[lead].dir.Storage.Log.GetLog(c.nodes[lead].machine.Index(), &write); err != nil {
		t.Fatal(err)
	}
	var applied raft.ApplyFuture
	for range writes {
		applied = c.nodes[lead].group.Raft().Apply(write.Data, 0)
	}
	if err := applied.Error(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(raftRepeat) // for the other follower
	last := c.nodes[lead].machine.Index()
	// applying restarts the follower, and returns the virtual time in which it applies the second half of the writes.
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
		first := await(last - writes/2)
		return await(last).Sub(first)
	}

	appends.Store(0)
	applying()
	if got := appends.Load(); got > writes/transport.MaxAppendEntries/3 {
		t.Errorf("%d entries took %d writes to the log", writes, got)
	}
	c.same()
	c.stop(behind)
	if took := applying(); took > raftRepeat {
		t.Errorf("applying half of its own log took the follower %v", took)
	}
	c.same()
}
