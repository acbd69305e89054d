package storage

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// syncedSnapshots is Raft's snapshot store with four changes:
//
//   - A snapshot is fsynced in small parts, whether the node takes it or receives it from the leader. The kernel would
//     otherwise write hundreds of megabytes at the end, and delay the log's fsyncs on the same disk, for which clients
//     wait.
//   - meta.json gets a checksum.
//   - Snapshots that are damaged, or for which the disk had no room, are reported.
//   - Raft's store only writes snapshots, and is opened for each. Opening it creates a file, which must not keep a node
//     with a full disk from starting.
type syncedSnapshots struct {
	raftStore func() (raft.SnapshotStore, error)
	disk      FS
	health    *Health
	dir       string       // the directory that holds the snapshots
	damaged   *atomic.Bool // set when a snapshot could not be read, so that a new one is needed
	hadNoRoom *atomic.Bool // set when the disk had no room for a snapshot: see Storage.RecheckRoom
}

// List returns only the newest snapshot. If Raft could not read that one, it would start from an older one, from which
// the log may not continue: checkStart has compared the log only with the newest. The list of Raft's own store is not
// used, because it is sorted by what each meta.json says, damaged or not.
func (s syncedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := listSnapshots(s.disk, s.dir)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	meta, err := all[0].meta(s.disk)
	if err != nil {
		s.damaged.Store(true)
		return nil, err
	}
	return []*raft.SnapshotMeta{&meta.SnapshotMeta}, nil
}

// AtStart returns the snapshot store from which Raft starts. The function Open has just verified the newest snapshot,
// so the first read of it skips the extra pass that would verify the checksum again.
func (s *Storage) AtStart() raft.SnapshotStore {
	store := &startSnapshots{SnapshotStore: s.Snapshots, disk: s.fs, health: s.health, dir: filepath.Join(s.dir, "snapshots")}
	if list, err := s.Snapshots.List(); err == nil && len(list) > 0 {
		store.verified.Store(list[0])
	}
	return store
}

type startSnapshots struct {
	raft.SnapshotStore
	disk     FS
	health   *Health
	dir      string
	verified atomic.Pointer[raft.SnapshotMeta]
}

func (s *startSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if meta := s.verified.Swap(nil); meta != nil && meta.ID == id {
		state, err := s.disk.Open(filepath.Join(s.dir, id, "state.bin"), os.O_RDONLY)
		if err != nil {
			return nil, nil, s.health.fail(err) // Raft would report that it cannot start, but not why
		}
		return meta, state, nil
	}
	return s.SnapshotStore.Open(id)
}

// Open opens a snapshot that List has returned or that was just taken. It first verifies the state's checksum, and
// a failure is recorded for Storage.SnapshotDamaged.
func (s syncedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	files, _ := snapshotNamed(s.dir, id)
	meta, state, err := files.open(s.disk)
	if err != nil {
		s.damaged.Store(true)
		return nil, nil, errors.New(withoutAdvice(err))
	}
	return &meta.SnapshotMeta, state, nil
}

func (s syncedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := s.health.Gone(); err != nil {
		return nil, err // the data directory is gone, and Raft's store would create it again
	}
	store, err := s.raftStore()
	s.noteRoom(err)
	if err != nil {
		return nil, err
	}
	sink, err := store.Create(version, index, term, configuration, configurationIndex, trans)
	s.noteRoom(err)
	if err != nil {
		return nil, errors.Join(err, dropUnfinished(s.disk, s.dir, slog.New(slog.DiscardHandler))) // each attempt would leave a directory
	}
	dir := filepath.Join(s.dir, sink.ID()+unfinishedSuffix)
	file, err := s.disk.Open(filepath.Join(dir, "state.bin"), os.O_WRONLY)
	s.noteRoom(err)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open the new snapshot: %w", err), sink.Cancel())
	}
	return &syncedSink{SnapshotSink: sink, file: file, store: s, dir: dir}, nil
}

// noteRoom sets hadNoRoom if an error means that the disk is full.
func (s syncedSnapshots) noteRoom(err error) {
	if noRoom(err) {
		s.hadNoRoom.Store(true)
	}
}

// bytesPerSync is how many bytes of a snapshot are written between two fsyncs.
const bytesPerSync = 2 << 20

// syncedSink writes a snapshot, with an fsync after every bytesPerSync bytes.
type syncedSink struct {
	raft.SnapshotSink
	file     File // second handle on the state.bin that SnapshotSink writes, for fsyncs; SnapshotSink syncs the last part
	unsynced int  // bytes written since the last fsync
	store    syncedSnapshots
	dir      string // directory of the unfinished snapshot
	size     int64
	sum      stateChecksum // checksum of everything written so far
	closed   bool
	pace     func(written int64, fsync time.Duration) // called after each fsync; nil unless Pace has set it
}

// Pace makes a sink of Storage.Snapshots call pause after each fsync, with the bytes written so far and the time that the fsync took.
func Pace(sink raft.SnapshotSink, pause func(written int64, fsync time.Duration)) {
	if s, ok := sink.(*syncedSink); ok {
		s.pace = pause
	}
}

func (s *syncedSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	s.size += int64(n)
	s.sum.Write(p[:n])
	s.unsynced += n
	if err == nil && s.unsynced >= bytesPerSync {
		s.unsynced = 0
		start := time.Now()
		err = s.file.Datasync()
		if s.pace != nil {
			s.pace(s.size, time.Since(start))
		}
	}
	s.store.noteRoom(err)
	return n, err
}

// Close finishes the snapshot. It is called twice, by the code that writes the state and by Raft, and the second call
// does nothing.
func (s *syncedSink) Close() (err error) {
	if s.closed {
		return nil
	}
	defer func() { s.store.noteRoom(err) }()
	s.closed = true
	s.file.Close()
	if err := writeMetaSum(s.store.disk, s.dir, s.size, s.sum.bytes()); err != nil {
		return errors.Join(fmt.Errorf("write the snapshot's checksum: %w", err), s.Cancel())
	}
	if err := s.SnapshotSink.Close(); err != nil {
		return errors.Join(err, s.remove())
	}
	s.store.damaged.Store(false)
	return nil
}

// Cancel aborts the snapshot and removes its files, which Raft's own sink would leave behind when the disk is full.
func (s *syncedSink) Cancel() error {
	s.file.Close()
	return errors.Join(s.SnapshotSink.Cancel(), s.remove())
}

// remove deletes the unfinished snapshot. It empties the state's file first, because Raft's sink keeps that open after a
// failed write, which would keep its blocks in use.
func (s *syncedSink) remove() error {
	if state, err := s.store.disk.Open(filepath.Join(s.dir, "state.bin"), os.O_WRONLY|os.O_TRUNC); err == nil {
		state.Close()
	}
	return s.store.disk.RemoveAll(s.dir)
}
