package storage

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
)

// segmentList stores raft-wal's list of segments with a checksum. raft-wal's own file has no checksum, and one changed
// digit in it would describe a different log.
type segmentList struct {
	disk  FS
	begun bool // the node has had log entries, so an empty list means that the list was lost

	summedStore
}

const segmentListFile = "segments.db"

var segmentsKey = []byte("segments")

// Load opens the file in dir and returns the list of segments. raft-wal calls it once, before the other methods.
func (l *segmentList) Load(dir string) (state types.PersistentState, err error) {
	path := filepath.Join(dir, segmentListFile)
	err = withBoltRecovery(path, func() (err error) {
		l.StableStore, err = l.disk.Stable(path)
		if err != nil {
			return err
		}
		list, err := l.Get(segmentsKey)
		if err == nil {
			return json.Unmarshal(list, &state)
		}
		if !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
		return l.disk.SyncDir(dir)
	})
	if err != nil || len(state.Segments) > 0 {
		return state, err
	}
	state, err = l.migrate(dir)
	if err != nil || len(state.Segments) > 0 {
		return state, err
	}
	names, err := l.disk.List(dir)
	segment := func(name string) bool { return strings.HasSuffix(name, ".wal") }
	if err == nil && (l.begun || slices.ContainsFunc(names, segment)) {
		err = errDamaged("%s has lost its content", path)
	}
	return state, err
}

// migrate moves the list of segments out of raft-wal's own file, where earlier releases of Holdfast stored it. It
// returns an empty list if there is no such file.
func (l *segmentList) migrate(dir string) (state types.PersistentState, err error) {
	path := filepath.Join(dir, metadb.FileName)
	if found, err := exists(l.disk, path); !found {
		return state, err
	}
	err = withBoltRecovery(path, func() (err error) {
		if err := checkBolt(path); err != nil {
			return err
		}
		var old metadb.BoltMetaDB
		state, err = old.Load(dir)
		if err != nil {
			return err
		}
		return old.Close()
	})
	if err != nil {
		return state, err
	}
	if err := l.CommitState(state); err != nil {
		return state, err
	}
	return state, l.disk.Remove(path)
}

// CommitState durably replaces the list of segments.
func (l *segmentList) CommitState(state types.PersistentState) error {
	list, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return l.set(segmentsKey, list)
}

// GetStable and SetStable complete raft-wal's interface, but store nothing: the node keeps Raft's term and vote in
// stable.db.
func (*segmentList) GetStable([]byte) ([]byte, error) { return nil, raftboltdb.ErrKeyNotFound }
func (*segmentList) SetStable([]byte, []byte) error   { return errors.ErrUnsupported }

func (l *segmentList) Close() error {
	if l.StableStore == nil { // Load has not opened the file
		return nil
	}
	return l.StableStore.Close()
}
