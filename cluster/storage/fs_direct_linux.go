package storage

import (
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// directFile writes past the page cache (O_DIRECT). The log syncs each write at once. Through the page
// cache, the kernel would copy the bytes, mark their pages, and search for these pages again.
//
// A direct write waits for the disk, and takes only whole blocks. So WriteAt only collects bytes, and
// the next sync writes them. It writes the beginning of their first block again, as the page cache does.
type directFile struct {
	systemFile          // for reads, and for writes that are not direct
	direct     *os.File // the same file
	size       int64    // of the whole blocks that the file had when it was opened

	mu    sync.Mutex
	tail  []byte // the bytes from start up to the end of the last write
	start int64  // where a block begins
	dirty bool   // the file lacks some of tail
}

const (
	blockBytes     = 4 << 10
	maxDirectBytes = hugePageBytes // longer writes go through the page cache
)

// withDirectWrites returns the file as it is unless it is on ext4. Btrfs, ZFS and XFS may copy on write. There a
// full disk would show only in the sync, and that ends a leader: see lateSync.
func withDirectWrites(f systemFile) File {
	var system unix.Statfs_t
	info, err := f.Stat()
	if err != nil || unix.Statfs(f.Name(), &system) != nil || system.Bsize > blockBytes || system.Type != unix.EXT4_SUPER_MAGIC {
		return f
	}
	direct, err := os.OpenFile(f.Name(), os.O_WRONLY|unix.O_DIRECT, 0)
	if err != nil {
		return f
	}
	return newDirectFile(f, direct, info.Size())
}

// newDirectFile returns the file as it is if there is no memory for direct writes.
func newDirectFile(f systemFile, direct *os.File, size int64) File {
	tail, err := directBuffers.take()
	if err != nil {
		direct.Close()
		return f
	}
	return &directFile{systemFile: f, direct: direct, size: blockStart(size), tail: tail}
}

func blockStart(offset int64) int64 { return offset &^ (blockBytes - 1) }

func (f *directFile) WriteAt(b []byte, offset int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.flush(); err != nil {
		return 0, err
	}
	start, end := blockStart(offset), offset+int64(len(b))
	if end-start > maxDirectBytes || end > f.size { // a full disk has to be noticed before the sync
		f.dropTail()
		return f.systemFile.WriteAt(b, offset)
	}
	before := f.tail[:offset-start]
	if f.start <= offset && offset <= f.start+int64(len(f.tail)) {
		copy(before, f.tail[start-f.start:])
	} else if _, err := f.systemFile.ReadAt(before, start); err != nil {
		f.dropTail()
		return 0, err
	}
	f.start, f.tail, f.dirty = start, append(before, b...), true
	return len(b), nil
}

func (f *directFile) dropTail() { f.start, f.tail, f.dirty = 0, f.tail[:0], false }

// flush writes what WriteAt has collected. The caller holds mu.
func (f *directFile) flush() error {
	if !f.dirty {
		return nil
	}
	blocks := f.tail[:blockStart(int64(len(f.tail))+blockBytes-1)]
	clear(blocks[len(f.tail):])
	_, err := f.direct.WriteAt(blocks, f.start)
	f.dirty = err != nil
	return err
}

// ReadAt never runs beside a direct write: the page cache could keep the old content of its blocks.
func (f *directFile) ReadAt(b []byte, offset int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.flush(); err != nil {
		return 0, err
	}
	return f.systemFile.ReadAt(b, offset)
}

func (f *directFile) Sync() error     { return f.flushAnd(f.systemFile.Sync) }
func (f *directFile) Datasync() error { return f.flushAnd(f.systemFile.Datasync) }

func (f *directFile) Close() error {
	err := errors.Join(f.flushAnd(f.direct.Close), f.systemFile.Close())
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.tail != nil {
		directBuffers.put(f.tail)
	}
	f.tail, f.dirty, f.size = nil, false, 0 // a later write goes to the closed file, and fails
	return err
}

func (f *directFile) flushAnd(next func() error) error {
	f.mu.Lock()
	err := f.flush()
	if err != nil {
		f.dropTail() // the caller knows now that the write has failed
	}
	f.mu.Unlock()
	return errors.Join(err, next())
}
