package storage

import (
	"errors"
	"io/fs"
	"math"
	"time"

	"github.com/hashicorp/raft-wal/types"
)

// rotatedLog provides raft-wal with its list of segments and their files, and makes sure that the last segment has
// room. raft-wal seals a full segment with its last batch, and adds the next segment to the list afterwards. If the
// node stops in between, the last segment in the list accepts nothing more, and raft-wal would never start the next
// one.
type rotatedLog struct {
	types.MetaStore
	checkedSegments
	late   *lateSync
	health *Health

	loaded types.SegmentWriter // the last segment as Load has opened it, kept for RecoverTail because opening is slow
	tail   *tailSegment        // the current last segment, to which entries are appended
}

// Load returns the list of segments. If the last segment is full, Load first adds the next one, which a crash has kept
// raft-wal from doing.
func (r *rotatedLog) Load(dir string) (types.PersistentState, error) {
	state, err := r.MetaStore.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return state, err
	}
	tail := &state.Segments[len(state.Segments)-1]
	if !tail.SealTime.IsZero() {
		return state, nil
	}
	segment, err := r.checkedSegments.RecoverTail(*tail)
	if errors.Is(err, fs.ErrNotExist) { // the last segment is in the list, but its file was not created yet
		return state, nil
	}
	if err != nil {
		return state, err
	}
	sealed, index, err := segment.Sealed()
	if err == nil && !sealed {
		r.loaded = segment
		return state, nil
	}
	last := segment.LastIndex()
	err = errors.Join(err, segment.Close())
	if err != nil {
		return state, err
	}
	now := time.Now()
	tail.SealTime, tail.MaxIndex, tail.IndexStart = now, last, index
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: last + 1, MinIndex: last + 1,
		Codec: tail.Codec, SizeLimit: tail.SizeLimit, CreateTime: now,
	})
	state.NextSegmentID++
	return state, r.CommitState(state)
}

// CommitState replaces the list of segments. It first waits for any fsync that is still running in the background (see
// lateSync), because the new list may record the last segment as full, and all of that segment must then be on disk.
// A failure stops the node, because raft-wal does not roll back.
func (r *rotatedLog) CommitState(state types.PersistentState) error {
	if err := r.late.wait(math.MaxUint64); err != nil {
		return err
	}
	if err := r.MetaStore.CommitState(state); err != nil {
		return r.health.fail(err)
	}
	return nil
}

// RecoverTail opens the last segment for appending. raft-wal calls it once, at startup.
func (r *rotatedLog) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	segment := r.loaded
	if segment == nil {
		var err error
		segment, err = r.checkedSegments.RecoverTail(info)
		if err != nil {
			return nil, err
		}
	}
	r.tail = &tailSegment{info: info, writer: segment}
	return r.tail, nil
}

// Create starts a new last segment. raft-wal has already committed the new list of segments, so the previous segment is
// entirely on disk, and its writer can be released.
func (r *rotatedLog) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	if r.tail != nil {
		r.tail.finish(r.segmentFiler.Open)
	}
	segment, err := r.checkedSegments.Create(info)
	if err != nil {
		return nil, err
	}
	r.tail = &tailSegment{info: info, writer: segment}
	return r.tail, nil
}
