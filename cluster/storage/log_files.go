package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/hashicorp/raft-wal/types"
)

// segmentFiles creates the files of the log's segments for raft-wal. Each was filled with zeros
// in advance: a write to blocks that have been written before changes no metadata, so an fsync has
// less to write. It took half as long as in a file whose blocks were only reserved. While the log
// fills one segment, the file for the next one (the spare file) is filled with zeros in the
// background.
//
// The blocks of the spare file are reserved as soon as the previous one has become a segment.
// raft-wal never writes again after it has failed to create a segment, so a full disk must be
// noticed one segment earlier: see Health.
//
// A file is a little larger than what raft-wal takes for the size of a segment. raft-wal ends a
// segment with the entries that exceed its size, and an index. On a full disk these would find no
// room, and the leader would step down.
//
// Invariant: a file gets the name of a segment only when its full size is durable.
type segmentFiles struct {
	disk       FS
	spare      string      // path of the spare file
	size       int64       // of a segment
	reportRoom func(error) // called with nil if there is room for the next file, else with the reason
	late       *lateSync

	mu        sync.Mutex
	spareSize int64 // 0 while there is no spare file
	filling   bool  // the next spare file has its blocks, and is being filled with zeros
	closed    bool
	fillers   sync.WaitGroup

	preparing sync.Mutex
}

const segmentMargin = 16 // this part of each file is for the end of the segment

func newSegmentFiles(disk FS, spare string, size int64, late *lateSync, reportRoom func(error)) *segmentFiles {
	f := &segmentFiles{disk: disk, spare: spare, size: size, late: late, reportRoom: reportRoom}
	if size, err := disk.Size(spare); err == nil {
		f.spareSize = size
	}
	return f
}

// Create returns a new file, all zero.
func (f *segmentFiles) Create(dir, name string, _ uint64) (types.WritableFile, error) {
	path := filepath.Join(dir, name)
	file, err := f.useSpare(path)
	if err == nil && file == nil { // this is the first segment, or the log is faster than the zeros
		if file, err = f.reserve(path); err != nil {
			f.waitForFiller() // the disk has no room for two files: use the one that is being filled
			file, err = f.useSpare(path)
		}
	}
	if err != nil {
		return nil, err
	}
	if file == nil {
		return nil, fmt.Errorf("create %s: %w", path, syscall.ENOSPC)
	}
	f.reportRoom(f.prepare())
	return file, nil
}

// waitForFiller returns when no file is being filled with zeros.
func (f *segmentFiles) waitForFiller() {
	f.preparing.Lock()
	defer f.preparing.Unlock()
	f.fillers.Wait()
}

// useSpare makes the spare file a segment. It returns nil if there is no spare file of this size.
func (f *segmentFiles) useSpare(path string) (*segmentFile, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.spareSize != f.size {
		return nil, nil
	}
	f.spareSize = 0
	return f.rename(f.spare, path)
}

// reserve makes a segment of a file whose blocks are only reserved.
func (f *segmentFiles) reserve(path string) (*segmentFile, error) {
	reserved := f.spare + ".reserved"
	if err := f.disk.Remove(reserved); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err := f.disk.Reserve(reserved, f.size); err != nil {
		return nil, err
	}
	return f.rename(reserved, path)
}

// rename gives a file the name of a segment, and opens it. The name has to be durable before the
// first byte is written: otherwise the file could have its old name after a crash, and be taken for
// one that has only zeros.
func (f *segmentFiles) rename(from, path string) (*segmentFile, error) {
	if _, err := f.disk.Size(path); err == nil {
		return nil, fmt.Errorf("create %s: %w", path, os.ErrExist)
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
	file, err := f.disk.Open(path, os.O_RDWR|logWrites)
	if err != nil {
		return nil, err
	}
	return &segmentFile{file, f.late}, nil
}

// OpenWriter opens the last segment, where the log continues. If the process before was killed, the
// disk may not have everything yet that this one can read.
func (f *segmentFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := f.open(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	return file, file.Datasync()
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

// prepare makes sure that there is a spare file, or will be soon: it reserves the blocks, and has
// them filled with zeros in the background. It fails if the disk is full.
func (f *segmentFiles) prepare() error {
	f.preparing.Lock()
	defer f.preparing.Unlock()
	f.mu.Lock()
	prepared := f.spareSize == f.size || f.filling || f.closed
	f.mu.Unlock()
	if prepared {
		return nil
	}
	unfinished := f.spare + ".tmp"
	if err := f.disk.Remove(unfinished); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := f.disk.Reserve(unfinished, f.size); err != nil {
		f.disk.Remove(unfinished)
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	f.filling = true
	f.fillers.Go(func() { f.fill(unfinished) })
	return nil
}

// fill makes the spare file of one whose blocks are reserved. It reports no error: without a spare
// file the log is only slower.
func (f *segmentFiles) fill(unfinished string) {
	err := f.writeZeros(unfinished)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.filling = false
	if err == nil {
		err = f.disk.Rename(unfinished, f.spare)
	}
	if err == nil {
		f.spareSize = f.size
	} else {
		f.disk.Remove(unfinished)
	}
}

func (f *segmentFiles) writeZeros(path string) error {
	file, err := f.disk.Open(path, os.O_RDWR|logWrites)
	if err != nil {
		return err
	}
	zeros := make([]byte, 256<<10)
	for at := int64(0); at < f.size && err == nil; at += int64(len(zeros)) {
		_, err = file.WriteAt(zeros[:min(int64(len(zeros)), f.size-at)], at)
		// Sync in small parts: otherwise the log's own fsyncs would wait for the whole file.
		if at%(1<<20) == 0 {
			file.Datasync()
		}
	}
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// Close waits until no file is being filled.
func (f *segmentFiles) Close() error {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.waitForFiller()
	return nil
}

// segmentFile is the open file of a segment.
type segmentFile struct {
	File
	late *lateSync
}

func (f *segmentFile) Sync() error { return f.late.sync(f.File) }
