package storage

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// syncCounter counts how often the state of a snapshot is synced.
type syncCounter struct {
	SystemFS
	syncs *int
}

type countedFile struct {
	File
	syncs *int
}

func (d syncCounter) Open(path string, flag int) (File, error) {
	f, err := d.SystemFS.Open(path, flag)
	if filepath.Base(path) != "state.bin" {
		return f, err
	}
	return countedFile{f, d.syncs}, err
}

func (f countedFile) Datasync() error {
	*f.syncs++
	return f.File.Datasync()
}

// A snapshot that raft receives is written to the disk in small parts, and is complete at the end.
func TestSnapshotsAreWrittenSteadily(t *testing.T) {
	t.Parallel()
	config, syncs := testConfig(t), 0
	config.FS = syncCounter{syncs: &syncs}
	s, err := Open(config, "", true, &Health{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, 7, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	sent := bytes.Repeat([]byte("snapshot"), 10*bytesPerSync/8)
	if _, err := io.Copy(sink, struct{ io.Reader }{bytes.NewReader(sent)}); err != nil {
		t.Fatal(err)
	}
	if syncs != 10 {
		t.Errorf("%d bytes were written to the disk in %d parts before the end, want 10", len(sent), syncs)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	_, r, err := s.Snapshots.Open(sink.ID())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes, %v", len(got), len(sent), err)
	}

	if sink, err = s.Snapshots.Create(raft.SnapshotVersionMax, 8, 1, raft.Configuration{}, 1, nil); err != nil {
		t.Fatal(err)
	}
	if err := sink.Cancel(); err != nil {
		t.Fatal(err)
	}
	if list, err := s.Snapshots.List(); err != nil || len(list) != 1 {
		t.Errorf("want only the first snapshot, not the cancelled one: %v, %v", list, err)
	}
}

func opened(store raft.SnapshotStore) func() (raft.SnapshotStore, error) {
	return func() (raft.SnapshotStore, error) { return store, nil }
}

// What a full disk or a crash leaves of a snapshot is removed.
func TestUnfinishedSnapshotsAreRemoved(t *testing.T) {
	config := testConfig(t)
	begin := func(s *Storage, store raft.SnapshotStore) raft.SnapshotSink {
		sink, err := syncedSnapshots{opened(store), config.FS, s.health, filepath.Join(s.dir, "snapshots"), &s.snapshotDamaged, &s.snapshotHadNoRoom}.Create(raft.SnapshotVersionMax, 7, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sink.Write([]byte("state")); err != nil {
			t.Fatal(err)
		}
		return sink
	}
	open := func(new bool) (*Storage, raft.SnapshotStore) {
		s, err := Open(config, "", new, &Health{})
		if err != nil {
			t.Fatal(err)
		}
		return s, must(s.Snapshots.(syncedSnapshots).raftStore())
	}
	wantNone := func(when string) {
		if left, _ := filepath.Glob(filepath.Join(config.Dir, RaftDir, "snapshots", "*")); len(left) > 0 {
			t.Errorf("%s: %v", when, left)
		}
	}
	full := func(s raft.SnapshotSink) raft.SnapshotSink { return fullSink{s} }
	s, store := open(true)
	if err := begin(s, endingStore{store, full}).Cancel(); !errors.Is(err, errCrashed) {
		t.Error(err)
	}
	wantNone("cancelled")
	if err := begin(s, endingStore{store, full}).Close(); !errors.Is(err, errCrashed) {
		t.Error(err)
	}
	wantNone("could not be finished")
	begin(s, store)
	s.Close()
	s, _ = open(false)
	s.Close()
	wantNone("after a restart")
}

// endingStore is a store whose snapshots end in the way that the function ends adds.
type endingStore struct {
	raft.SnapshotStore
	ends func(raft.SnapshotSink) raft.SnapshotSink
}

func (s endingStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return s.ends(sink), nil
}

// fullSink fails at the end of a snapshot, and leaves the files there, as raft's does on a full
// disk.
type fullSink struct{ raft.SnapshotSink }

func (fullSink) Close() error  { return errCrashed }
func (fullSink) Cancel() error { return errCrashed }

// crashingSink simulates a crash right after the snapshot got its final name.
type crashingSink struct{ raft.SnapshotSink }

func (s crashingSink) Close() error { return errors.Join(s.SnapshotSink.Close(), errCrashed) }

// A finished snapshot always has the checksum of meta.json, even if the process crashes right after
// the snapshot got its name.
func TestSnapshotAfterCrash(t *testing.T) {
	disk, dir := SystemFS{}, t.TempDir()
	store, err := disk.Snapshots(dir, 2, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	members := raft.Configuration{Servers: []raft.Server{{ID: "n<1>", Address: "h:1"}, {ID: "n2", Address: "h:2", Suffrage: raft.Nonvoter}}}
	_, trans := raft.NewInmemTransport("")
	crashing := func(s raft.SnapshotSink) raft.SnapshotSink { return crashingSink{s} }
	s := syncedSnapshots{opened(endingStore{store, crashing}), disk, &Health{}, filepath.Join(dir, "snapshots"), new(atomic.Bool), new(atomic.Bool)}
	sink, err := s.Create(raft.SnapshotVersionMax, 7, 1, members, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write([]byte("state")); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); !errors.Is(err, errCrashed) {
		t.Fatal(err)
	}
	list, err := listSnapshots(disk, s.dir)
	if err != nil || len(list) != 1 {
		t.Fatalf("%d snapshots, %v", len(list), err)
	}
	if err := list[0].check(disk); err != nil {
		t.Error(err)
	}
}
