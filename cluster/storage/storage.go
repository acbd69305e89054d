package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
)

// Config says where and how a node stores its files. All fields are required.
type Config struct {
	Dir            string // the node's data directory
	FS             FS
	SegmentBytes   int          // size of each segment of the log, in bytes
	SnapshotRetain int          // how many snapshots are kept
	Logger         *slog.Logger // receives this package's log messages
	RaftLogger     hclog.Logger // receives the log messages of HashiCorp's libraries
}

// RaftDir is the subdirectory of the data directory that holds everything Raft stores.
const RaftDir = "raft"

// LockFile is the file in the data directory on which a running node holds an exclusive lock.
const LockFile = "LOCK"

// Names of the stable store and of the log's directory within RaftDir.
const (
	stableFile = "stable.db"
	walDir     = "wal"
)

// MaxEntryBytes is the size of the largest entry that the log accepts. It is raft-wal's limit.
const MaxEntryBytes = 64 << 20

// Storage is everything that Raft stores: term and vote, the log, and snapshots. Each change is on disk (fsync) before
// Raft continues, except for a leader's log writes after SyncLate.
type Storage struct {
	Stable    stableStore
	Log       *cachedLog
	Snapshots raft.SnapshotStore

	fs       FS
	dir      string
	health   *Health
	late     *lateSync
	sizes    entrySizes
	segments *segmentFiles
	presence presence
	probing  chan struct{} // a mutex that Probe holds while it waits for the disk; Close locks it and never unlocks it
	closers  []io.Closer

	committed      *committedLog
	savedCommitted uint64 // the committed log index that committedFile last recorded

	snapshotDamaged   atomic.Bool // a snapshot could not be read, and none has been taken since
	snapshotHadNoRoom atomic.Bool // the disk had no room for a snapshot, and has not been probed since
}

// Open opens the files of a node that is a member of a cluster. It refuses files that are damaged
// or belong to another cluster. fresh is true for a node that has just become a member.
func Open(c Config, clusterID string, fresh bool, health *Health) (*Storage, error) {
	s := newStorage(c, health)
	if err := cmp.Or(s.open(c, clusterID, fresh), health.Failure()); err != nil {
		s.Close()
		return nil, explainPermission(c.Dir, err)
	}
	if disk, ok := c.FS.(interface{ Unsupported(string) (string, string) }); ok {
		if name, why := disk.Unsupported(s.dir); name != "" {
			c.Logger.Warn("the data directory is on an unsupported file system", "dir", c.Dir, "type", name, "reason", why)
		}
	}
	return s, nil
}

func newStorage(c Config, health *Health) *Storage {
	s := &Storage{fs: c.FS, dir: filepath.Join(c.Dir, RaftDir), health: health, late: newLateSync(health), probing: make(chan struct{}, 1)}
	s.presence.disk, _ = c.FS.(statFS)
	health.dir = c.Dir
	return s
}

func (s *Storage) open(c Config, clusterID string, fresh bool) (err error) {
	if err := s.fs.MkdirAll(s.dir); err != nil {
		return err
	}
	stablePath := filepath.Join(s.dir, stableFile)
	s.Stable, err = openStable(s.fs, stablePath, s.health)
	if err != nil {
		return err
	}
	s.closers = append(s.closers, s.Stable)
	if err := s.checkCluster(stablePath, clusterID, fresh); err != nil {
		return err
	}
	log, err := s.openLog(c, s.hasBegun())
	if err != nil {
		return err
	}
	if err := s.openSnapshots(filepath.Join(s.dir, "snapshots"), c); err != nil {
		return err
	}
	last, err := checkStart(s.fs, s.dir, log, c.Logger)
	if err != nil {
		return err
	}
	if s.hasBegun() && last == 0 {
		return errDamaged("the log in %s has lost its content", s.dir)
	}
	if err := s.dropStale(log); err != nil {
		return err
	}
	if err := s.dropBoltLog(c); err != nil {
		return err
	}
	watched := &watchedLog{LogStore: log, health: s.health, late: s.late, sizes: &s.sizes, segments: s.segments}
	s.committed = &committedLog{LogStore: watched, snapshots: s.Snapshots}
	if err := s.loadHistory(c.Logger); err != nil {
		return err
	}
	s.Log = newCachedLog(s.committed)
	return s.watchFiles(c)
}

func (s *Storage) checkCluster(path, clusterID string, fresh bool) error {
	stored, err := s.Stable.Get(clusterKey)
	switch {
	case err == nil && bytes.Equal(stored, []byte(clusterID)):
		return nil
	case err == nil:
		return errDamaged("%s belongs to cluster %s, but %s to cluster %s: the directory has files of two nodes", path, stored, identityFile, clusterID)
	case !errors.Is(err, raftboltdb.ErrKeyNotFound):
		return fmt.Errorf("read %s: %w", path, err)
	case !fresh:
		return errDamaged("%s has lost its content: the node has forgotten its vote", path)
	}
	return s.Stable.Set(clusterKey, []byte(clusterID))
}

// openLog opens the write-ahead log. begun says that the node has had entries before (see MarkBegun), so that an empty
// list of segments is damage.
func (s *Storage) openLog(c Config, begun bool) (raft.LogStore, error) {
	dir := filepath.Join(s.dir, walDir)
	if err := s.fs.MkdirAll(dir); err != nil {
		return nil, err
	}
	s.segments = newSegmentFiles(s.fs, filepath.Join(s.dir, "wal-spare"), int64(c.SegmentBytes), s.late, &s.presence, s.health)
	s.closers = append(s.closers, s.segments)
	s.segments.allowReserved()
	rotated := &rotatedLog{
		MetaStore:       &segmentList{disk: s.fs, begun: begun},
		checkedSegments: checkedSegments{newSegmentFiler(dir, s.segments), s.fs, dir, c.Logger},
		late:            s.late,
		health:          s.health,
	}
	size := c.SegmentBytes - c.SegmentBytes/segmentMargin
	log, err := wal.Open(dir, wal.WithSegmentSize(size), wal.WithLogger(c.RaftLogger), wal.WithMetaStore(rotated), wal.WithSegmentFiler(rotated))
	if err != nil {
		rotated.Close() // close the metadata store here, because wal.Open has returned no log whose Close would do so
		return nil, fmt.Errorf("open the log in %s: %w", dir, err)
	}
	s.closers = append(s.closers, log, s.late)
	return log, nil
}

func (s *Storage) openSnapshots(dir string, c Config) error {
	if err := s.fs.MkdirAll(dir); err != nil {
		return err
	}
	raftStore := func() (raft.SnapshotStore, error) { return s.fs.Snapshots(s.dir, c.SnapshotRetain, c.RaftLogger) }
	if _, err := raftStore(); err != nil && !noRoom(err) { // this tests the directory's permissions
		return err
	}
	s.Snapshots = syncedSnapshots{raftStore, s.fs, s.health, dir, &s.snapshotDamaged, &s.snapshotHadNoRoom}
	return dropUnfinished(s.fs, dir, c.Logger)
}

// DropApplied clears the log if it ends before the last applied entry. Raft clears the log when it installs a snapshot,
// but carries on if that fails on a full disk. The log cannot have gaps, so it would then refuse every new entry.
// DropApplied returns the log's first index, or 0 if the log is empty.
func (s *Storage) DropApplied(applied uint64) (first uint64, err error) {
	first, err = s.Log.FirstIndex()
	if err != nil || first == 0 {
		return first, err
	}
	last, err := s.Log.LastIndex()
	if err != nil || last == 0 || last >= applied {
		return first, err
	}
	return 0, s.Log.DeleteRange(first, last)
}

// dropStale clears a log that does not fit the newest snapshot, as happens if the node stopped after Raft had installed
// the snapshot and before it had cleared the log. There are two cases:
//
//   - The log ends before the snapshot does, so the next entry would leave a gap.
//   - The log has a different entry where the snapshot ends, so nothing after that entry was ever committed (Raft,
//     section 7).
func (s *Storage) dropStale(log raft.LogStore) error {
	snapshots, err := s.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	first, err := log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := log.LastIndex()
	if err != nil || last == 0 || first > snapshots[0].Index {
		return err
	}
	var end raft.Log
	if last >= snapshots[0].Index {
		if err := log.GetLog(snapshots[0].Index, &end); err != nil {
			return err
		}
	}
	if end.Term == snapshots[0].Term {
		return nil
	}
	return log.DeleteRange(first, last)
}

// MarkBegun records that the node has had log entries. If a later start finds neither an entry nor a snapshot, the
// log's content has been lost.
func (s *Storage) MarkBegun() error {
	if s.hasBegun() {
		return nil
	}
	return s.Stable.Set(begunKey, []byte{1})
}

func (s *Storage) hasBegun() bool { return s.Stable.has(begunKey) }

// Diverged reports whether the disk records that the node's state differs from the majority's: see MarkDiverged.
func (s *Storage) Diverged() bool { return s.Stable.has(divergedKey) }

// MarkDiverged records whether the node's state differs from the majority's. The record survives
// a restart.
func (s *Storage) MarkDiverged(diverged bool) error {
	if !diverged {
		return s.Stable.Set(divergedKey, nil)
	}
	return s.Stable.Set(divergedKey, []byte{1})
}

// SnapshotDamaged reports whether a snapshot could not be read and none has been taken since.
func (s *Storage) SnapshotDamaged() bool { return s.snapshotDamaged.Load() }

// CheckRoom checks whether the disk has room for the log's next segment, and records the result in Health.
func (s *Storage) CheckRoom() { s.health.setDiskErr(s.segments.prepare()) }

// HadNoRoom reports whether the disk had no room for a snapshot and has not been probed since.
func (s *Storage) HadNoRoom() bool { return s.snapshotHadNoRoom.Load() }

// RecheckRoom probes the disk if it was full or had no room for a snapshot, and records the result in Health. A
// follower that needs a snapshot to catch up writes nothing to its log, so the log cannot show whether there is room
// again.
func (s *Storage) RecheckRoom() {
	if !s.snapshotHadNoRoom.Swap(false) && !s.health.IsFull() {
		return
	}
	if err := s.Probe(); err != errProbing && s.health.Gone() == nil {
		s.health.setDiskErr(err)
	}
}

var errProbing = errors.New("the disk has not finished the previous test write")

// Probe checks with a test write whether the disk has room and completes writes. It blocks until that write has
// finished, and concurrent calls fail at once.
func (s *Storage) Probe() error {
	select {
	case s.probing <- struct{}{}:
		defer func() { <-s.probing }()
	default:
		return errProbing
	}
	if err := s.health.Gone(); err != nil {
		return err
	}
	const bytes = 1 << 20
	path := filepath.Join(s.dir, "probe")
	if err := s.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := s.fs.Reserve(path, bytes)
	s.fs.Remove(path)
	if err == nil {
		err = s.segments.prepare()
	}
	return err
}

// Close closes the files in the reverse order of opening.
func (s *Storage) Close() error {
	s.probing <- struct{}{}
	var first error
	for i := len(s.closers) - 1; i >= 0; i-- {
		if err := s.closers[i].Close(); err != nil && first == nil {
			first = err
		}
	}
	s.closers = nil
	return first
}
