package storage

import (
	"sync"

	"github.com/hashicorp/raft-wal/types"
)

// tailSegment wraps the segment to which entries are appended. When a segment is full, raft-wal keeps reading it
// through its writer. The writer holds a buffer as large as the largest batch, and a log can have a hundred segments,
// so finish replaces the writer by a reader.
type tailSegment struct {
	info types.SegmentInfo

	mu     sync.RWMutex
	writer types.SegmentWriter // serves appends and reads until finish; nil afterwards
	reader types.SegmentReader // serves reads after finish; nil before
	index  uint64              // file offset of the segment's index; 0 while the segment is not full
	last   uint64              // log index of the segment's last entry; set by finish
}

// finish replaces the segment's writer by a reader, which frees the writer's buffer. It is called when the segment is
// full and entirely on disk. If the reader cannot be opened, the writer stays in use.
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

// ForceSeal seals the segment before it is full, and returns the file offset of its index. It holds only the read lock
// while it waits for the disk, so that readers of the log are blocked only during an O_DIRECT write: see directFile.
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
