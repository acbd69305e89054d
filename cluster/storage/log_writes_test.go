package storage

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// countedWrites counts the bytes of all writes, and the writes that reach new parts of the file.
type countedWrites struct {
	File
	bytes, firsts int
	end           int64
}

func (f *countedWrites) WriteAt(b []byte, offset int64) (int, error) {
	f.bytes += len(b)
	if end := offset + int64(len(b)); end > f.end {
		f.end = end
		f.firsts++
	}
	return f.File.WriteAt(b, offset)
}

// Short writes seldom reach new blocks, and long ones are written once. Behind them the file has only zeros.
func TestZerosAhead(t *testing.T) {
	const size = 2<<20 + 100
	for name, test := range map[string]struct{ shortest, longest, bytes, firsts int }{
		"short": {1, 20_000, 2 * size, size/paddedWriteBytes + 2},
		"long":  {longWriteBytes, 300_000, size, size / longWriteBytes},
		"mixed": {1, 2 * longWriteBytes, 2 * size, size / longWriteBytes},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "segment")
			f, err := newSegmentFiles(SystemFS{}, filepath.Join(dir, "spare"), size, newLateSync(nil), &presence{}, &Health{}).create(path)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			counted := &countedWrites{File: f.File}
			f.File = counted
			source := rand.NewChaCha8([32]byte{})
			dice, want := rand.New(source), make([]byte, size)
			for at := 0; at < size; {
				data := want[at:min(size, at+test.shortest+dice.IntN(test.longest-test.shortest))]
				source.Read(data)
				if n, err := f.WriteAt(data, int64(at)); n != len(data) || err != nil || f.Sync() != nil {
					t.Fatalf("offset %d: wrote %d of %d bytes, %v", at, n, len(data), err)
				}
				if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
					t.Fatalf("offset %d: the file has other bytes, %v", at, err)
				}
				at += len(data)
			}
			if counted.bytes > test.bytes || counted.firsts > test.firsts {
				t.Errorf("%d bytes were written, and %d writes reached new blocks", counted.bytes, counted.firsts)
			}
		})
	}
}

// After a failed fsync, the next batch is written at the same offset. Nothing remains of the earlier one behind it.
func TestRewrittenBatchLeavesZeros(t *testing.T) {
	const size = 1 << 20
	dir := t.TempDir()
	path := filepath.Join(dir, "segment")
	f := must(newSegmentFiles(SystemFS{}, filepath.Join(dir, "spare"), size, newLateSync(nil), &presence{}, &Health{}).create(path))
	defer f.Close()
	for _, length := range []int{400_000, 300_000, 20_000, 10} {
		batch, want := bytes.Repeat([]byte{1}, length), make([]byte, size)
		copy(want[100:], batch)
		if n, err := f.WriteAt(batch, 100); n != length || err != nil || f.Sync() != nil {
			t.Fatalf("wrote %d of %d bytes, %v", n, length, err)
		}
		if !bytes.Equal(must(os.ReadFile(path)), want) {
			t.Errorf("a batch of %d bytes is not followed by zeros", length)
		}
	}
}
