package storage

import (
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

// entrySizes caches the data sizes of log entries that may not be applied yet, so that Storage.LastWithin need not read
// them.
type entrySizes struct {
	mu    sync.Mutex
	bytes map[uint64]int32 // log index -> size of the entry's data in bytes
	from  uint64           // the sizes of entries before this log index have been dropped
}

// maxSizes is the most entry sizes that are cached. A full cache is cleared, and the entries whose sizes are missing
// are read from the log again.
const maxSizes = 1 << 15

func (s *entrySizes) set(l *raft.Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes == nil || len(s.bytes) >= maxSizes {
		s.bytes = map[uint64]int32{}
	}
	s.bytes[l.Index] = int32(len(l.Data))
}

func (s *entrySizes) get(index uint64) (bytes int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	size, ok := s.bytes[index]
	return int(size), ok
}

// forget drops the cached sizes of all entries up to a log index.
func (s *entrySizes) forget(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index >= s.from+maxSizes {
		maps.DeleteFunc(s.bytes, func(at uint64, _ int32) bool { return at <= index })
		s.from = index + 1
	}
	for ; s.from <= index; s.from++ {
		delete(s.bytes, s.from)
	}
}

// LastWithin returns the highest log index i <= last for which the entries applied+1 to i together have at most the
// given number of bytes of data. The entry applied+1 is always included, however large.
func (s *Storage) LastWithin(applied, last uint64, bytes int) uint64 {
	s.sizes.forget(applied)
	for index := applied + 1; index <= last; index++ {
		size, known := s.sizes.get(index)
		if !known {
			var entry raft.Log
			if s.Log.GetLog(index, &entry) != nil {
				return last // an unreadable entry sets no limit: it is beyond the end of the log, or Raft will report the error itself
			}
			size = len(entry.Data)
			s.sizes.set(&entry)
		}
		bytes -= size
		if bytes < 0 && index > applied+1 {
			return index - 1
		}
	}
	return last
}
