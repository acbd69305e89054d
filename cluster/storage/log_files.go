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
// A full disk is thus noticed one segment early: see Health. raft-wal never writes again after it has failed to create
// a segment, so if that fails nevertheless, the file is created at the first write: see postponedFile.
//
// A file is a little larger than the segment size that raft-wal is given. raft-wal ends a segment with the entries that
// exceed that size, followed by an index. Without the margin, these would find no room on a full disk, and the leader
// would step down.
//
// Invariant: a file gets the name of a segment only when its full size is durable.
type segmentFiles struct {
	disk     FS
	spare    string // path of the spare file
	size     int64  // size of each segment file in bytes
	late     *lateSync
	presence *presence
	health   *Health

	mu        sync.Mutex
	spareSize int64 // size of the spare file in bytes; 0 while there is none
	closed    bool
}

const segmentMargin = 16 // the last 1/segmentMargin of each file is kept for the segment's final entries and index

func newSegmentFiles(disk FS, spare string, size int64, late *lateSync, presence *presence, health *Health) *segmentFiles {
	f := &segmentFiles{disk: disk, spare: spare, size: size, late: late, presence: presence, health: health}
	if size, err := disk.Size(spare); err == nil {
		f.spareSize = size
	}
	return f
}

// Create creates a new segment file of zeros, or postpones that if the disk refuses.
func (f *segmentFiles) Create(dir, name string, _ uint64) (types.WritableFile, error) {
	create := func() (*segmentFile, error) { return f.create(filepath.Join(dir, name)) }
	file, err := create()
	switch {
	case err == nil:
		return file, nil
	case f.health.Failure() != nil:
		return nil, err
	}
	f.health.Refuse(err)
	f.presence.watchTail(dir) // in place of the previous segment, which may be removed meanwhile
	return &postponedFile{create: create}, nil
}

// postponedFile is the last segment while the disk refuses to create its file. Each write tries to create the file.
// raft-wal neither reads nor syncs a segment before it has written to it.
type postponedFile struct {
	*segmentFile // nil until the file exists
	create       func() (*segmentFile, error)
}

func (f *postponedFile) WriteAt(b []byte, offset int64) (n int, err error) {
	if f.segmentFile == nil {
		f.segmentFile, err = f.create()
		if err != nil {
			return 0, err
		}
	}
	return f.segmentFile.WriteAt(b, offset)
}

func (f *postponedFile) Close() error {
	if f.segmentFile == nil {
		return nil
	}
	return f.segmentFile.Close()
}

// create turns the spare file into the segment at path, and reserves the next spare file. It can be repeated if it has
// failed before the segment got its name. A later failure stops the node.
func (f *segmentFiles) create(path string) (*segmentFile, error) {
	err := f.renameSpare(path)
	if err != nil && err != os.ErrExist {
		return nil, err
	}
	var file *segmentFile
	if err == nil {
		file, err = f.openRenamed(path)
	}
	if err != nil {
		return nil, f.health.fail(fmt.Errorf("create %s: %w", path, err))
	}
	f.health.setDiskErr(f.prepare())
	f.allowReserved()
	return file, nil
}

// allowReserved lets the log use a further quarter of a segment even if the disk is full: see Health.allow. That is
// granted for each segment, and at each start and new term, so that nodes with full disks can follow a new leader.
func (f *segmentFiles) allowReserved() { f.health.allow(int(f.size / 4)) }

// renameSpare gives the spare file the name of a segment. It first creates the spare file if there is none.
func (f *segmentFiles) renameSpare(path string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.reserve(); err != nil {
		return err
	}
	if found, err := exists(f.disk, path); found || err != nil {
		return cmp.Or(err, os.ErrExist)
	}
	if err := f.disk.Rename(f.spare, path); err != nil {
		return err // even a rename needs room if the directory has to grow
	}
	f.spareSize = 0
	return nil
}

// openRenamed opens the former spare file. Its name has to be durable before the first byte is written: otherwise a
// crash could leave a written file under the spare file's name, where it would be assumed to hold only zeros.
func (f *segmentFiles) openRenamed(path string) (*segmentFile, error) {
	for _, dir := range []string{filepath.Dir(path), filepath.Dir(f.spare)} {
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
