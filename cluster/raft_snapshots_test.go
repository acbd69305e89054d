package cluster

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/storage"
)

// fullDisk has no room for new files while it is full. The store for term and vote can still be
// written.
type fullDisk struct{ full atomic.Bool }

// over returns a file system that is fs until the disk is full.
func (d *fullDisk) over(fs storage.FS) storage.FS { return fullFS{fs, d} }

type fullFS struct {
	storage.FS
	*fullDisk
}

func (d fullFS) Open(path string, flag int) (storage.File, error) {
	if d.full.Load() && strings.HasSuffix(path, "state.bin") && flag == os.O_WRONLY {
		return nil, &os.PathError{Op: "open", Path: path, Err: syscall.ENOSPC}
	}
	return d.FS.Open(path, flag)
}

func (d fullFS) Reserve(path string, size int64) error {
	if d.full.Load() {
		return &os.PathError{Op: "reserve", Path: path, Err: syscall.ENOSPC}
	}
	return d.FS.Reserve(path, size)
}

// A follower needs a snapshot to catch up, but has no room for it. It reports that its disk is
// full, although nothing is written to its log. It continues when there is room.
func TestNoRoomForSnapshot(t *testing.T) { synctest.Test(t, testNoRoomForSnapshot) }

func testNoRoomForSnapshot(t *testing.T) {
	disk := &fullDisk{}
	c := newCluster(t, 3, func(config *Config) { forgetful(config); config.FS = disk.over(config.FS) })
	c.lead(0)
	const lead, behind = 0, 1
	c.stop(behind)
	c.fillSegments(lead)
	for _, i := range []int{lead, 2} { // either may lead by now
		if err := c.nodes[i].Save(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
	disk.full.Store(true)
	c.start(behind)
	c.eventually(func() error {
		if err := c.nodes[behind].Status().DiskErr; err == nil || !strings.Contains(err.Error(), "full") {
			return fmt.Errorf("its disk: %v", err)
		}
		return nil
	})
	disk.full.Store(false)
	c.eventually(c.nodes[behind].Ready)
	c.same()
	if err := c.nodes[behind].Status().DiskErr; err != nil {
		t.Error(err)
	}
}

// The log does not fill the disk, however long its entries are. And a start does not take long, however short they are.
func TestLogIsBounded(t *testing.T) {
	for _, test := range []struct {
		name         string
		value, most  int // bytes of each value; entries that may be left
		writes, snap int // snap is SnapshotBytes
	}{
		{"long entries", 1 << 20, 25, 60, 4 << 20},
		{"short entries", 1, 700, 1500, 100 << 10},
	} {
		inBubble(t, test.name, func(t *testing.T) {
			c := newCluster(t, 1, func(config *Config) { config.SnapshotBytes, config.TrailingLogs = int64(test.snap), 1000 })
			n := c.nodes[0]
			write := func() {
				c.write(0, "SET k "+strings.Repeat("v", test.value))
				time.Sleep(time.Duration(test.value) * time.Second / (20 << 20)) // the simulated disk would take no time
			}
			for range test.writes {
				write()
			}
			c.eventually(func() error {
				first, err := n.dir.Storage.Log.FirstIndex()
				if last := n.group.Raft().LastIndex(); err == nil && last-first > uint64(test.most) {
					write() // it may be just too few since the last snapshot
					err = fmt.Errorf("the log has entries %d to %d", first, last)
				}
				return err
			})
		})
	}
}

// The entries of KeepLog survive a snapshot, until they exceed the log's limit.
func TestKeepLog(t *testing.T) { synctest.Test(t, testKeepLog) }

func testKeepLog(t *testing.T) {
	c := newCluster(t, 1, func(config *Config) { forgetful(config); config.SnapshotBytes = 4 << 20 })
	n := c.nodes[0]
	c.write(0, "SET first entry")
	kept, _ := n.Applied()
	n.KeepLog(func() uint64 { return kept })
	for _, megabytes := range []int{3, 30} {
		for range 50 * megabytes {
			c.write(0, "SET k "+strings.Repeat("v", 20<<10))
			time.Sleep(10 * time.Millisecond) // the simulated disk would take no time
		}
		if err := n.Save(context.Background()); err != nil {
			t.Fatal(err)
		}
		if entry, err := n.Entry(kept); strings.Contains(string(entry), "first") != (megabytes == 3) {
			t.Errorf("after %d MB: %.50q, %v", megabytes, entry, err)
		}
	}
}

// A snapshot from the leader is a node's newest one, like one that it has taken.
func TestStatusShowsInstalledSnapshot(t *testing.T) {
	synctest.Test(t, testStatusShowsInstalledSnapshot)
}

func testStatusShowsInstalledSnapshot(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) {
		undisturbed(config)
		config.TrailingLogs = 0
	})
	c.lead(0)
	c.stop(2)
	c.write(0, "SET k v")
	c.write(0, "SET k w")
	if err := c.nodes[0].Save(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.start(2)
	c.ready()
	if got, want := c.nodes[2].Status().SnapshotIndex, c.nodes[0].Status().SnapshotIndex; got != want {
		t.Errorf("the newest snapshot ends with entry %d, want %d", got, want)
	}
}
