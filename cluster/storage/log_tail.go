package storage

import (
	"sync"

	"github.com/hashicorp/raft-wal/types"
)

// tailSegment is the last segment of the log, where entries are added. raft-wal goes on reading a full segment through
// its writer. The writer keeps a buffer that is as long as the longest batch, and a log can have a hundred segments. So
// finish replaces the writer by a reader.
type tailSegment struct {
	info types.SegmentInfo

	mu     sync.RWMutex
	writer types.SegmentWriter // nil after finish
	reader types.SegmentReader // nil before
	index  uint64              // where the segment's index begins; 0 while it is not full
	last   uint64              // its last entry, after finish
}

// finish is called when the segment is full, and all of it is on the disk. If the reader cannot be opened, the writer
// stays.
func (s *tailSegment) finish(open func(types.SegmentInfo) (types.SegmentReader, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writer == nil || s.index == 0 {
		return
	}
	info := s.info
	info.IndexStart, info.MaxIndex = s.index, s.writer.LastIndex()
	if reader, err := open(info); err == nil {
		s.writer.Close()
		s.writer, s.reader, s.last = nil, reader, info.MaxIndex
	}
}

func (s *tailSegment) GetLog(index uint64) (*types.PooledBuffer, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.writer == nil {
		return s.reader.GetLog(index)
	}
	return s.writer.GetLog(index)
}

func (s *tailSegment) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writer == nil {
		return s.reader.Close()
	}
	return s.writer.Close()
}

func (s *tailSegment) Append(entries []types.LogEntry) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.writer == nil {
		return types.ErrSealed
	}
	return s.writer.Append(entries)
}

func (s *tailSegment) LastIndex() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.writer == nil {
		return s.last
	}
	return s.writer.LastIndex()
}

func (s *tailSegment) Sealed() (bool, uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writer == nil {
		return true, s.index, nil
	}
	sealed, index, err := s.writer.Sealed()
	if sealed && err == nil {
		s.index = index
	}
	return sealed, index, err
}

// ForceSeal waits for the disk. Readers wait only for a direct write: see directFile.
func (s *tailSegment) ForceSeal() (index uint64, err error) {
	s.mu.RLock()
	if s.writer == nil {
		index = s.index
	} else {
		index, err = s.writer.ForceSeal()
	}
	s.mu.RUnlock()
	if err != nil {
		return index, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index = index
	return index, nil
}
