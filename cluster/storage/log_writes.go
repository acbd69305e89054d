package storage

// segmentFile is the open file of the last segment, which pads short writes with zeros.
//
// The first write to a reserved block changes the file's metadata, and its fsync takes up to twice as long. A short
// write that reaches new blocks therefore also writes zeros to the blocks that follow, so that the next writes change
// no metadata. A long write is not padded, because writing all its blocks twice would cost more than the metadata.
type segmentFile struct {
	File
	late    *lateSync
	size    int64  // size of the file in bytes, all of which are reserved on disk
	written int64  // highest offset that any write has reached since the file was opened
	padded  []byte // reusable buffer for a short write and the zeros that pad it
}

const (
	longWriteBytes   = 64 << 10
	paddedWriteBytes = 256 << 10
)

func (f *segmentFile) WriteAt(b []byte, offset int64) (int, error) {
	length, end := len(b), offset+int64(len(b))
	if length < longWriteBytes && f.written < end && end < f.size {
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
