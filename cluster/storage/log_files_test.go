package storage

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// packedDisk has room for what is reserved, and for nothing else.
type packedDisk struct{ FS }

type packedFile struct {
	File
	size int64
}

func (d packedDisk) Open(path string, flag int) (File, error) {
	f, err := d.FS.Open(path, flag)
	if err != nil {
		return nil, err
	}
	size, err := d.Size(path)
	return packedFile{f, size}, err
}

func (f packedFile) WriteAt(b []byte, at int64) (int, error) {
	if at+int64(len(b)) > f.size {
		return 0, syscall.ENOSPC
	}
	return f.File.WriteAt(b, at)
}

// When the disk is full, the log still begins the segment that is reserved. There the leader learns
// in time that no more writes may come, and goes on leading. So the end of a segment has to fit into
// its file as well: the last entries, and the index after them.
func TestSegmentsFitIntoTheirFiles(t *testing.T) {
	config := testConfig(t)
	config.FS = packedDisk{config.FS}
	s, err := openStorage(config, true)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i := range uint64(500) {
		if err := s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, 50+i*7%2000)}); err != nil {
			t.Fatalf("entry %d: %v", i+1, err)
		}
	}
}

// crampedDisk cannot add a name to the log's directory while it is full.
type crampedDisk struct {
	FS
	full *atomic.Bool
}

func (d crampedDisk) Rename(from, to string) error {
	if d.full.Load() && filepath.Ext(to) == ".wal" {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: syscall.ENOSPC}
	}
	return d.FS.Rename(from, to)
}

// A rotation that finds no room does not stop the node, nor keep it from starting. The log continues when there is room.
func TestRotationWithoutRoom(t *testing.T) {
	config, disk := testConfig(t), crampedDisk{SystemFS{}, new(atomic.Bool)}
	config.FS = disk
	s := newMember(t, config, 10)
	disk.full.Store(true)
	last := uint64(10)
	for s.Log.StoreLogs(testEntries(last+1, last+1, 1)) == nil {
		last++
	}
	for range 2 {
		s.CheckPresence()
		if err := s.health.Unfit(); !errors.Is(err, ErrFull) {
			t.Fatalf("the disk is reported as: %v", err)
		}
		wantEntries(t, s.Log, 1, last)
		s.Close()
		s = must(startMember(config))
	}
	disk.full.Store(false)
	s.RecheckRoom()
	if err := s.Log.StoreLogs(testEntries(last+1, last+10, 1)); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s = must(startMember(config))
	defer s.Close()
	wantEntries(t, s.Log, 1, last+10)
}
