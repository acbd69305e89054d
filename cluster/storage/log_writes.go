package storage

import "slices"

// segmentFile is the open file of the last segment, which pads short writes with zeros.
//
// The first write to a reserved block changes the file's metadata, and its fsync takes up to twice as long. A short
// write that reaches new blocks therefore also writes zeros to the blocks that follow, so that the next writes change
// no metadata. A long write is not padded, because writing all its blocks twice would cost more than the metadata.
//
// After a failed write or fsync, raft-wal writes its next batch at the same offset. That write is padded too, up to the
// end of the failed one, whose remains could otherwise look like damage: see checkedSegments.
type segmentFile struct {
	File
	late     *lateSync
	size     int64  // size of the file in bytes, all of which are reserved on disk
	written  int64  // highest offset that any write has reached since the file was opened
	batchEnd int64  // highest offset that any write has reached, without its padding
	padded   []byte // reusable buffer for a short write and the zeros that pad it
}

const (
	longWriteBytes   = 64 << 10
	paddedWriteBytes = 256 << 10
)

func (f *segmentFile) WriteAt(b []byte, offset int64) (int, error) {
	length := len(b)
	if remains := f.batchEnd - offset - int64(length); remains > 0 {
		b = slices.Concat(b, make([]byte, remains))
	}
	end := offset + int64(len(b))
	f.batchEnd = min(end, f.size)
	if len(b) < longWriteBytes && f.written < end && end < f.size {
		if f.padded == nil {
			f.padded = make([]byte, paddedWriteBytes)
		}
		clear(f.padded[copy(f.padded, b):longWriteBytes])
		b = f.padded[:min(paddedWriteBytes, f.size-offset)]
	}
	n, err := f.File.WriteAt(b, offset)
	f.written = max(f.written, offset+int64(n))
	return min(n, length), err
}

func (f *segmentFile) Sync() error { return f.late.sync(f.File) }
