package storage

// segmentFile is the open file of the last segment.
//
// The first write to a reserved block changes metadata, and its fsync takes up to twice as long. So a short write that
// reaches new blocks also writes zeros to the blocks behind it. Then the next writes change no metadata. A long write
// does not: writing all its blocks twice would cost more than the metadata.
type segmentFile struct {
	File
	late    *lateSync
	size    int64  // of the reserved blocks
	written int64  // no write since the file was opened has gone further
	padded  []byte // memory for a write and its zeros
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
