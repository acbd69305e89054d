package storage

import (
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// directFile is a log file whose writes bypass the page cache (O_DIRECT). The log syncs each write at once, so the page
// cache would only add work: the kernel would copy the bytes, mark their pages dirty, and search for those pages again.
//
// A direct write waits for the disk, and accepts only whole blocks. WriteAt therefore only buffers the bytes, and the
// next sync writes them. That rewrites the beginning of their first block, as the page cache would.
type directFile struct {
	systemFile          // the file opened normally, for reads and for writes that cannot be direct
	direct     *os.File // the same file, opened with O_DIRECT
	size       int64    // the file's size in bytes when it was opened, rounded down to whole blocks

	mu    sync.Mutex
	tail  []byte // write buffer: the file's bytes from directFile.start to the end of the last write
	start int64  // file offset at which the write buffer (tail) begins; always at a block boundary
	dirty bool   // the write buffer (tail) has bytes that are not yet written to the file
}

const (
	blockBytes     = 4 << 10
	maxDirectBytes = hugePageBytes // the longest direct write; longer writes go through the page cache
)

// withDirectWrites returns a directFile for a file on ext4, and otherwise the file unchanged. Btrfs, ZFS and XFS may
// copy on write, so a full disk would show only in the sync, and a failed sync stops a leader: see lateSync.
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

// newDirectFile returns a directFile that writes through direct. If no buffer can be allocated, it closes direct and
// returns f unchanged.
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
	if end-start > maxDirectBytes || end > f.size {
		// A long write, or one that may grow the file, goes through the page cache, which reports a full disk at once
		// and not in the sync.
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

// flush writes the bytes that WriteAt has buffered, padded with zeros to whole blocks. The caller holds mu.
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

// ReadAt flushes the buffered bytes, and reads through the page cache. It never runs concurrently with a direct write,
// because the page cache could then keep the old content of the written blocks.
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
	f.tail, f.dirty, f.size = nil, false, 0 // with size 0, a later WriteAt is not buffered but goes to the closed file, and fails
	return err
}

func (f *directFile) flushAnd(next func() error) error {
	f.mu.Lock()
	err := f.flush()
	if err != nil {
		f.dropTail() // do not retry these bytes: the caller is told that the write has failed
	}
	f.mu.Unlock()
	return errors.Join(err, next())
}
