package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// failingDisk fails the nth call to the file system or to an open file. It skips fsyncs.
type failingDisk struct {
	FS
	errno   syscall.Errno
	lasting bool // every later call fails too, as if the process had died
	left    atomic.Int64
	armed   atomic.Bool
}

func (d *failingDisk) failAt(nth int) {
	d.left.Store(int64(nth))
	d.armed.Store(true)
}

// disarm reports whether a call has failed.
func (d *failingDisk) disarm() bool {
	d.armed.Store(false)
	return d.left.Load() <= 0
}

func (d *failingDisk) call(path string, do func() error) error {
	if d.armed.Load() {
		if left := d.left.Add(-1); left == 0 || left < 0 && d.lasting {
			return &fs.PathError{Op: "use", Path: path, Err: d.errno}
		}
	}
	return do()
}

func calling[T any](d *failingDisk, path string, do func() (T, error)) (result T, err error) {
	err = d.call(path, func() (err error) { result, err = do(); return err })
	return result, err
}

func skip() error { return nil }

func (d *failingDisk) Open(path string, flag int) (File, error) {
	f, err := calling(d, path, func() (File, error) { return d.FS.Open(path, flag) })
	return failingFile{f, d, path}, err
}

func (d *failingDisk) Stable(path string) (StableStore, error) {
	s, err := calling(d, path, func() (StableStore, error) { return d.FS.Stable(path) })
	if err != nil {
		return nil, err
	}
	return failingStore{s, d, path}, nil
}

func (d *failingDisk) List(dir string) ([]string, error) {
	return calling(d, dir, func() ([]string, error) { return d.FS.List(dir) })
}

func (d *failingDisk) Size(path string) (int64, error) {
	return calling(d, path, func() (int64, error) { return d.FS.Size(path) })
}

func (d *failingDisk) Reserve(path string, size int64) error {
	return d.call(path, func() error { return os.WriteFile(path, make([]byte, size), 0o600) })
}

func (d *failingDisk) Rename(from, to string) error {
	return d.call(from, func() error { return d.FS.Rename(from, to) })
}

func (d *failingDisk) Remove(path string) error {
	return d.call(path, func() error { return d.FS.Remove(path) })
}

func (d *failingDisk) RemoveAll(path string) error {
	return d.call(path, func() error { return d.FS.RemoveAll(path) })
}

func (d *failingDisk) SyncDir(dir string) error { return d.call(dir, skip) }

type failingFile struct {
	File
	disk *failingDisk
	path string
}

func (f failingFile) Read(b []byte) (int, error) {
	return calling(f.disk, f.path, func() (int, error) { return f.File.Read(b) })
}

func (f failingFile) ReadAt(b []byte, at int64) (int, error) {
	return calling(f.disk, f.path, func() (int, error) { return f.File.ReadAt(b, at) })
}

func (f failingFile) Write(b []byte) (int, error) {
	return calling(f.disk, f.path, func() (int, error) { return f.File.Write(b) })
}

func (f failingFile) WriteAt(b []byte, at int64) (int, error) {
	return calling(f.disk, f.path, func() (int, error) { return f.File.WriteAt(b, at) })
}

func (f failingFile) Sync() error     { return f.disk.call(f.path, skip) }
func (f failingFile) Datasync() error { return f.disk.call(f.path, skip) }

type failingStore struct {
	StableStore
	disk *failingDisk
	path string
}

func (s failingStore) Set(key, value []byte) error {
	return s.disk.call(s.path, func() error { return s.StableStore.Set(key, value) })
}

// testEntries returns the entries first to last of a term. About 60 fill a segment.
func testEntries(first, last, term uint64) (entries []*raft.Log) {
	for i := first; i <= last; i++ {
		entries = append(entries, &raft.Log{Index: i, Term: term, Data: fmt.Appendf(nil, "%01000d", i)})
	}
	return entries
}

// newMember creates the directory of a member that has voted, with the entries 1 to last.
func newMember(t *testing.T, config Config, last uint64) *Storage {
	t.Helper()
	if err := (Identity{NodeID: "n1", ClusterID: "c", LogStore: logFormat}).Save(config); err != nil {
		t.Fatal(err)
	}
	s := must(openStorage(config, true))
	err := errors.Join(s.Stable.SetUint64(termKey, 7), s.Stable.SetUint64(voteTermKey, 7), s.Stable.Set(voteKey, []byte("n2")), s.MarkBegun())
	for first := uint64(1); first <= last; first += 10 {
		err = errors.Join(err, s.Log.StoreLogs(testEntries(first, min(first+9, last), 1)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// startMember opens a directory as a node does.
func startMember(config Config) (*Storage, error) {
	if _, err := LoadIdentity(config, "n1"); err != nil {
		return nil, err
	}
	return openStorage(config, false)
}

// wantEntries checks that a log begins with the entries first to last of testEntries.
func wantEntries(t *testing.T, log raft.LogStore, first, last uint64) {
	t.Helper()
	if got := must(log.FirstIndex()); got != first {
		t.Fatalf("the log begins at %d, want %d", got, first)
	}
	for _, want := range testEntries(first, last, 1) {
		var got raft.Log
		if err := log.GetLog(want.Index, &got); err != nil || got.Term != want.Term || string(got.Data) != string(want.Data) || len(got.Extensions) > 0 {
			t.Fatalf("entry %d is not what was stored: %v", want.Index, err)
		}
	}
}

// contents returns the files below a directory. Bolt changes its files whenever it opens them, so
// their content is left out.
func contents(dir string) map[string]string {
	files := map[string]string{}
	filepath.WalkDir(dir, func(path string, entry fs.DirEntry, _ error) error {
		if files[path] = ""; !entry.IsDir() && filepath.Ext(path) != ".db" {
			files[path] = string(must(os.ReadFile(path)))
		}
		return nil
	})
	return files
}

// Whichever call fails during a start, the error is reported as what it is, and no file is removed or
// changed.
func TestIOErrorIsNotDamage(t *testing.T) {
	t.Parallel()
	config := testConfig(t)
	s := newMember(t, config, 100)
	for _, index := range []uint64{50, 90} { // the log has their entries, so damaged ones would be removed
		sink := must(s.Snapshots.Create(1, index, 1, raft.Configuration{}, 1, nil))
		must(sink.Write([]byte("state")))
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
	}
	s.Close()
	before := contents(config.Dir)
	for errno, want := range map[syscall.Errno]string{syscall.EACCES: "check owners and modes", syscall.EIO: "input/output error"} {
		disk := &failingDisk{FS: SystemFS{}, errno: errno}
		config.FS = disk
		for nth, failed := 1, true; failed; nth++ {
			disk.failAt(nth)
			s, err := startMember(config)
			if failed = disk.disarm(); err == nil {
				wantEntries(t, s.Log, 1, 100)
				s.Close()
			} else if !errors.Is(err, errno) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), damageAdvice) {
				t.Errorf("%v in call %d: %v", errno, nth, err)
			}
			if !maps.Equal(contents(config.Dir), before) {
				t.Fatalf("%v in call %d has changed the files: %v", errno, nth, err)
			}
		}
	}
}

// A directory that cannot be listed may hold a log, which would be removed at a new node's admission.
func TestUnreadableDirectoryIsNotNew(t *testing.T) {
	config := testConfig(t)
	newMember(t, config, 1).Close()
	os.Remove(filepath.Join(config.Dir, identityFile))
	disk := &failingDisk{FS: SystemFS{}, errno: syscall.EACCES}
	config.FS = disk
	for nth, failed := 1, true; failed; nth++ {
		disk.failAt(nth)
		id, err := LoadIdentity(config, "")
		if failed = disk.disarm(); err == nil || isDamage(err) == failed {
			t.Fatalf("call %d: %+v, %v", nth, id, err)
		}
	}
}
