package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"holdfast/test/kit/need"
)

// countingDisk counts the reads of single entries, which are all reads of segments at an offset.
type countingDisk struct {
	FS
	calls, bytes atomic.Int64
}

type countingFile struct {
	File
	disk *countingDisk
}

func (d *countingDisk) Open(path string, flag int) (File, error) {
	f, err := d.FS.Open(path, flag)
	if err != nil || filepath.Ext(path) != ".wal" {
		return f, err
	}
	return countingFile{f, d}, nil
}

func (f countingFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	f.disk.calls.Add(1)
	f.disk.bytes.Add(int64(n))
	return n, err
}

// Readers that go through the log at the same time each read it from the disk about once, in large pieces, whatever the size
// of its entries. That holds for full segments and the last one, before and after a restart.
func TestSequentialReadsOfTheLog(t *testing.T) {
	t.Parallel()
	const logBytes, readers = 2500 << 10, 4
	for _, size := range []int{300, 40 << 10, 100 << 10} {
		config, disk := testConfig(t), &countingDisk{FS: SystemFS{}}
		config.FS, config.SegmentBytes = disk, 1<<20
		s := newMember(t, config, 0)
		var entries []*raft.Log
		for i := range logBytes / size {
			entries = append(entries, &raft.Log{Index: uint64(i + 1), Term: 1, Data: make([]byte, size)})
		}
		for len(entries) > 0 {
			batch := min(len(entries), 1+(100<<10)/size)
			if err := s.Log.StoreLogs(entries[:batch]); err != nil {
				t.Fatal(err)
			}
			entries = entries[batch:]
		}
		for _, restart := range []bool{false, true} {
			disk.calls.Store(0)
			disk.bytes.Store(0)
			if restart {
				s.Close()
				s = must(startMember(config))
			}
			last := logBytes / size
			for step := range last {
				for reader := range readers {
					index := uint64((step+reader*last/readers)%last + 1)
					if err := s.Log.LogStore.GetLog(index, new(raft.Log)); err != nil {
						t.Fatal(err)
					}
				}
			}
			calls, read := disk.calls.Load(), disk.bytes.Load()
			if calls > readers*logBytes/(16<<10) || read > 2*readers*logBytes {
				t.Errorf("entries of %d bytes, restart %v: %d readers of %d bytes read %d in %d calls", size, restart, readers, logBytes, read, calls)
			}
		}
		s.Close()
	}
}

// Whatever is appended, truncated and reopened, and in whichever order concurrent readers ask, the log returns what was last
// stored at an index.
func TestReadsAgainstModel(t *testing.T) {
	t.Parallel()
	seed := need.Seed(t)
	t.Logf("seed %d", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	config := testConfig(t)
	config.SegmentBytes = 512 << 10
	s := newMember(t, config, 1)
	defer func() { s.Close() }()
	model := map[uint64][]byte{1: testEntries(1, 1, 1)[0].Data}
	first, last := uint64(1), uint64(1)
	for step := range need.Count(60, 600) {
		var err error
		switch choice := dice.IntN(10); {
		case choice == 0:
			s.Close()
			s, err = startMember(config)
		case choice == 1 && last > first:
			from := max(first+1, last-dice.Uint64N(min(last, 20)))
			err, last = s.committed.LogStore.DeleteRange(from, last), from-1
		default:
			var batch []*raft.Log
			for range 1 + dice.IntN(12) {
				last++
				sizes := []int{dice.IntN(9), dice.IntN(600), dice.IntN(9000), readAheadBytes - dice.IntN(48)}
				model[last] = bytes.Repeat([]byte{byte(step)}, sizes[dice.IntN(1+dice.IntN(len(sizes)))])
				batch = append(batch, &raft.Log{Index: last, Term: 1, Data: model[last]})
			}
			err = s.committed.LogStore.StoreLogs(batch)
		}
		if err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		var readers sync.WaitGroup
		for _, from := range []uint64{first + dice.Uint64N(last), max(last, 30) - 29, max(last, 20) - 19} {
			readers.Go(func() {
				for index := from; index < from+32; index++ {
					var got raft.Log
					err := s.committed.LogStore.GetLog(index, &got)
					if index > last && errors.Is(err, raft.ErrLogNotFound) {
						continue
					}
					if err != nil || index > last || got.Index != index || !bytes.Equal(got.Data, model[index]) {
						t.Errorf("step %d: entry %d of %d is not what was stored: %v", step, index, last, err)
					}
				}
			})
		}
		readers.Wait()
	}
}

// If the length of a frame is damaged while the node runs, no entry is returned in place of another, and the later entries
// stay readable.
func TestDamagedFrameAfterTheStart(t *testing.T) {
	t.Parallel()
	s := newMember(t, testConfig(t), 10)
	defer s.Close()
	path := must(filepath.Glob(filepath.Join(s.dir, walDir, "*.wal")))[0]
	length := entryLength(must(os.ReadFile(path))[segmentHeader:])
	skipsNext := binary.LittleEndian.AppendUint32(nil, uint32(length+frameBytes(length)))
	third := segmentHeader + 2*frameBytes(length)
	if err := errors.Join(overwrite(SystemFS{}, path, segmentHeader+4, skipsNext), overwrite(SystemFS{}, path, third+3*frameBytes(length), []byte{9})); err != nil {
		t.Fatal(err)
	}
	for _, want := range testEntries(1, 10, 1) {
		var got raft.Log
		err := s.Log.LogStore.GetLog(want.Index, &got)
		if damaged := want.Index == 1 || want.Index == 6; damaged != (err != nil) || !damaged && !bytes.Equal(got.Data, want.Data) {
			t.Errorf("entry %d: got entry %d, %v", want.Index, got.Index, err)
		}
	}
}

func FuzzAppendEntries(f *testing.F) {
	f.Add([]byte("\x01\x00\x00\x00\x01\x00\x00\x00\x01.......\x03\x00\x00\x00....\x01\x00\x00\x00\x01\x00\x00\x00\x02"))
	f.Fuzz(func(t *testing.T, frames []byte) {
		entries := appendEntries(nil, frames, 1, 3)
		for i, entry := range entries {
			if index, _ := binary.Uvarint(entry); index != uint64(i+1) || index > 3 {
				t.Errorf("entry %d is in place %d", index, i+1)
			}
		}
	})
}
