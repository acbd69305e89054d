package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft-wal/types"
)

// segmentFiles creates the files of the log's segments for raft-wal.
//
// The blocks of the next file (the spare file) are reserved as soon as the previous spare has become a segment.
// raft-wal never writes again after it has failed to create a segment, so a full disk must be noticed one segment
// earlier: see Health.
//
// A file is a little larger than the segment size that raft-wal is given. raft-wal ends a segment with the entries that
// exceed that size, followed by an index. Without the margin, these would find no room on a full disk, and the leader
// would step down.
//
// Invariant: a file gets the name of a segment only when its full size is durable.
type segmentFiles struct {
	disk       FS
	spare      string      // path of the spare file
	size       int64       // size of each segment file in bytes
	reportRoom func(error) // called with nil if there is room for the next file, and otherwise with the reason
	late       *lateSync
	presence   *presence

	mu        sync.Mutex
	spareSize int64 // size of the spare file in bytes; 0 while there is none
	closed    bool
}

const segmentMargin = 16 // the last 1/segmentMargin of each file is kept for the segment's final entries and index

func newSegmentFiles(disk FS, spare string, size int64, late *lateSync, presence *presence, reportRoom func(error)) *segmentFiles {
	f := &segmentFiles{disk: disk, spare: spare, size: size, late: late, presence: presence, reportRoom: reportRoom}
	if size, err := disk.Size(spare); err == nil {
		f.spareSize = size
	}
	return f
}

// Create turns the spare file into a new segment file of zeros, and reserves the next spare file.
func (f *segmentFiles) Create(dir, name string, _ uint64) (types.WritableFile, error) {
	file, err := f.useSpare(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	f.reportRoom(f.prepare())
	return file, nil
}

// useSpare renames the spare file to the segment path and opens it. It first creates the spare file if there is none.
func (f *segmentFiles) useSpare(path string) (*segmentFile, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.reserve(); err != nil {
		return nil, fmt.Errorf("create %s: %w", path, err)
	}
	f.spareSize = 0
	return f.rename(f.spare, path)
}

// rename gives a file the name of a segment, and opens it. The name has to be durable before the first byte is written:
// otherwise a crash could leave a written file under the spare file's name, where it would be assumed to hold only
// zeros.
func (f *segmentFiles) rename(from, path string) (*segmentFile, error) {
	if found, err := exists(f.disk, path); found || err != nil {
		return nil, fmt.Errorf("create %s: %w", path, cmp.Or(err, os.ErrExist))
	}
	if err := f.disk.Rename(from, path); err != nil {
		return nil, err
	}
	for _, dir := range []string{filepath.Dir(path), filepath.Dir(from)} {
		if err := f.disk.SyncDir(dir); err != nil {
			return nil, err
		}
	}
	return f.open(path)
}

func (f *segmentFiles) open(path string) (*segmentFile, error) {
	size, err := f.disk.Size(path)
	if err != nil {
		return nil, err
	}
	if err := f.presence.watchTail(path); err != nil {
		return nil, err
	}
	file, err := f.disk.Open(path, os.O_RDWR|logWrites)
	if err != nil {
		return nil, err
	}
	return &segmentFile{File: file, late: f.late, size: size}, nil
}

// OpenWriter opens the last segment, where the log continues.
func (f *segmentFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	return f.open(filepath.Join(dir, name))
}

// OpenReader opens a full segment.
func (f *segmentFiles) OpenReader(dir, name string) (types.ReadableFile, error) {
	return f.disk.Open(filepath.Join(dir, name), os.O_RDONLY)
}

func (f *segmentFiles) ListDir(dir string) ([]string, error) { return f.disk.List(dir) }

// Delete removes a segment, durably.
func (f *segmentFiles) Delete(dir, name string) error {
	if err := f.disk.Remove(filepath.Join(dir, name)); err != nil {
		return err
	}
	return f.disk.SyncDir(dir)
}

// prepare creates the spare file for the next segment unless it exists. It fails if the disk is full.
func (f *segmentFiles) prepare() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	return f.reserve()
}

// reserve creates the spare file for the next segment unless it exists. The caller holds mu.
func (f *segmentFiles) reserve() error {
	if f.spareSize == f.size {
		return nil
	}
	unfinished := f.spare + ".tmp"
	if err := f.disk.Remove(unfinished); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := f.disk.Reserve(unfinished, f.size)
	if err == nil {
		err = f.disk.Rename(unfinished, f.spare)
	}
	if err != nil {
		f.disk.Remove(unfinished)
		return err
	}
	f.spareSize = f.size
	return nil
}

// Close stops prepare from creating any further spare file.
func (f *segmentFiles) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	return nil
}
