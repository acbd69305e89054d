package storage

import (
	"sync"

	"github.com/hashicorp/raft"
)

// raftLog is the log as Raft reads it: long entries that Raft has already applied are returned without their data. To
// catch up a follower, Raft reads up to 64 entries at a time, which together could take more memory than the machine
// has. Raft itself needs only their terms. Before such entries are sent, Storage.WithData has to add the data.
type raftLog struct {
	*cachedLog
	applied func() uint64 // returns the index of the last applied entry; Raft never applies entries up to it again

	mu    sync.Mutex
	terms map[uint64]uint64 // log index -> term of long entries that were read before, to avoid reading them again
}

const (
	longEntry = 512 << 10 // entries with more bytes of data count as long; 64 shorter ones take at most 32 MB
	maxTerms  = 1 << 16
)

// ForRaft returns the log store to give to Raft, which omits the data of long entries that are already applied (see
// WithData). applied returns the index of the last entry that Raft has applied.
func (s *Storage) ForRaft(applied func() uint64) raft.LogStore {
	return &raftLog{cachedLog: s.Log, applied: applied, terms: map[uint64]uint64{}}
}

func (r *raftLog) GetLog(index uint64, l *raft.Log) error {
	if index > r.applied() {
		return r.cachedLog.GetLog(index, l)
	}
	r.mu.Lock()
	term, known := r.terms[index]
	r.mu.Unlock()
	if known && r.has(index) {
		*l = raft.Log{Index: index, Term: term, Type: raft.LogCommand}
		return nil
	}
	err := r.cachedLog.GetLog(index, l)
	if err == nil && l.Type == raft.LogCommand && len(l.Data) > longEntry {
		l.Data = nil
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.terms) == maxTerms {
			clear(r.terms)
		}
		r.terms[index] = l.Term
	}
	return err
}

// has reports whether an entry is still in the log.
func (r *raftLog) has(index uint64) bool {
	first, err := r.FirstIndex()
	if err != nil || index < first {
		return false
	}
	last, err := r.LastIndex()
	return err == nil && index <= last
}

// WithData returns the longest prefix of entries whose data totals at most the given number of bytes, but at least one
// entry. It loads the data that the store from ForRaft has omitted.
func (s *Storage) WithData(entries []*raft.Log, bytes int) ([]*raft.Log, error) {
	for i, l := range entries {
		if l.Type == raft.LogCommand && l.Data == nil {
			if err := s.Log.GetLog(l.Index, l); err != nil {
				return nil, err
			}
		}
		bytes -= len(l.Data)
		if bytes < 0 && i > 0 {
			return entries[:i], nil
		}
	}
	return entries, nil
}
