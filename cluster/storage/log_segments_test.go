package storage

import (
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft-wal/types"

	"holdfast/test/kit/need"
)

// TestTornOrDamaged writes segments with random batches. Then it either tears the last write, which
// must be cut off where it began, or damages an earlier one, which must be refused.
func TestTornOrDamaged(t *testing.T) {
	t.Parallel()
	seed := need.Seed(t)
	t.Logf("seed %d", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	dir := t.TempDir()
	files := newSegmentFiles(SystemFS{}, filepath.Join(dir, "spare"), 256<<10, newLateSync(nil), &presence{}, &Health{})
	checked := checkedSegments{newSegmentFiler(dir, files), SystemFS{}, dir, slog.New(slog.NewTextHandler(io.Discard, nil))}
	for round := range uint64(need.Count(40, 150)) {
		info := types.SegmentInfo{ID: round, BaseIndex: 1, MinIndex: 1, Codec: 1, SizeLimit: 256 << 10, CreateTime: time.Now()}
		w, err := checked.Create(info)
		if err != nil {
			t.Fatal(err)
		}
		var ends []int // of the batches
		var last uint64
		path := checked.path(info)
		for range 2 + dice.IntN(8) {
			var entries []types.LogEntry
			for range 1 + dice.IntN(5) {
				last++
				data := make([]byte, 1+dice.IntN(3000))
				for i := range data {
					data[i] = byte(1 + dice.IntN(255))
				}
				entries = append(entries, types.LogEntry{Index: last, Data: data})
			}
			if err := w.Append(entries); err != nil {
				t.Fatal(err)
			}
			data, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			ends = append(ends, validEnd(data))
		}
		w.Close()
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		begin, end := ends[len(ends)-2], ends[len(ends)-1] // of the last write
		torn := dice.IntN(2) == 0
		if torn {
			for n := 1 + dice.IntN(4); n > 0; n-- { // sectors that did not reach the disk
				at := max(begin, (begin+dice.IntN(end-begin))&^511)
				clear(data[at:min(end, at+512)])
			}
		} else {
			data[dice.IntN(begin)] ^= byte(1 + dice.IntN(255))
		}
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}

		w, err = checked.RecoverTail(info)
		switch {
		case !torn && (err == nil || !strings.Contains(err.Error(), path)):
			t.Fatalf("round %d: damage before %d: %v", round, begin, err)
		case torn && err != nil:
			t.Fatalf("round %d: a write from %d to %d was torn: %v", round, begin, end, err)
		case torn:
			if got := validEnd(must(os.ReadFile(path))); got != begin {
				t.Fatalf("round %d: a torn write from %d was cut off at %d", round, begin, got)
			}
			next := w.LastIndex() + 1
			if err := w.Append([]types.LogEntry{{Index: next, Data: []byte("on")}}); err != nil {
				t.Fatal(err)
			}
			w.Close()
			if w, err = checked.RecoverTail(info); err != nil || w.LastIndex() != next {
				t.Fatalf("round %d: after the cut: %v", round, err)
			}
			w.Close()
		}
		os.Remove(path)
	}
	files.Close()
}

func must[T any](data T, err error) T {
	if err != nil {
		panic(err)
	}
	return data
}

// forgetfulDisk drops writes to the log when an fsync fails, as Linux does: they can still be read,
// but no later fsync stores them.
type forgetfulDisk struct {
	FS
	broken         bool
	dirty, durable map[int64]byte
}

type forgetfulFile struct {
	File
	disk *forgetfulDisk
}

func (d *forgetfulDisk) Open(path string, flag int) (File, error) {
	f, err := d.FS.Open(path, flag&^logWrites)
	if err != nil || filepath.Ext(path) != ".wal" {
		return f, err
	}
	return forgetfulFile{f, d}, nil
}

func (f forgetfulFile) WriteAt(b []byte, at int64) (int, error) {
	for i := range b {
		f.disk.dirty[at+int64(i)] = b[i]
	}
	return f.File.WriteAt(b, at)
}

func (f forgetfulFile) Datasync() error {
	defer clear(f.disk.dirty)
	if f.disk.broken {
		return syscall.EIO
	}
	maps.Copy(f.disk.durable, f.disk.dirty)
	return nil
}

// What a start finds in the log is on the disk afterwards, even if its fsync had failed.
func TestRestartAfterFailedSync(t *testing.T) {
	config, disk := testConfig(t), &forgetfulDisk{FS: SystemFS{}, dirty: map[int64]byte{}, durable: map[int64]byte{}}
	config.FS = disk
	s := newMember(t, config, 3)
	disk.broken = true
	s.Log.StoreLogs(testEntries(4, 5, 1))
	s.Close()
	disk.broken = false
	s = must(startMember(config))
	defer s.Close()
	wantEntries(t, s.Log, 1, 5)
	data := must(os.ReadFile(must(filepath.Glob(filepath.Join(s.dir, walDir, "*.wal")))[0]))
	for at, b := range data {
		if disk.durable[int64(at)] != b {
			t.Fatalf("byte %d of the log is not on the disk", at)
		}
	}
}
