package storage

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// raftLog is the log as Raft reads it: some commands come without their data, which Raft itself does not need. Whoever
// sends or applies an entry must first add the data, with Storage.WithData. The data is omitted in four cases:
//
//   - The entry is long, and Raft has applied it. To catch up a follower, Raft reads up to 64 entries at a time, which
//     together could take more memory than the machine has.
//   - The entry is not short, Raft has yet to apply it, and it is not among the newest. After a restart, a leader
//     commits its whole log at once, and Raft queues thousands of entries for the state machine.
//   - Raft has yet to apply the entry, and Storage.ScanCommands has seen it. At a start, Raft would read all those entries
//     twice: to find the changes of membership, and to queue them.
//   - Raft has yet to apply the entry, and it cannot be read. Raft would panic. It gets a command of term 0 instead,
//     which is never sent or applied, because the node is stopping: see Health.Failure.
type raftLog struct {
	*cachedLog
	health  *Health
	applied func() uint64 // returns the index of the last applied entry; Raft never applies entries up to it again

	mu    sync.Mutex
	terms map[uint64]uint64 // log index -> term of long entries that were read before, to avoid reading them again
}

const (
	shortEntry = 4 << 10   // Raft's queue for the state machine holds about 32 MB of entries with this many bytes of data
	longEntry  = 128 << 10 // entries with more bytes of data count as long; 64 shorter ones take at most 8 MB
	maxTerms   = 1 << 16
)

// ForRaft returns the log store to give to Raft, which omits the data of some entries (see WithData). applied returns
// the index of the last entry that Raft has applied.
func (s *Storage) ForRaft(applied func() uint64) raft.LogStore {
	return &raftLog{cachedLog: s.Log, health: s.health, applied: applied, terms: map[uint64]uint64{}}
}

func (r *raftLog) GetLog(index uint64, l *raft.Log) error {
	if index > r.applied() {
		return r.getUnapplied(index, l)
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

func (r *raftLog) getUnapplied(index uint64, l *raft.Log) error {
	if entry := r.find(index); entry != nil {
		*l = *entry
		return nil
	}
	if term, ok := r.scannedTerm(index); ok {
		*l = raft.Log{Index: index, Term: term, Type: raft.LogCommand}
		return nil
	}
	err := r.cachedLog.GetLog(index, l)
	switch {
	case errors.Is(err, raft.ErrLogNotFound):
		return err
	case err != nil:
		r.health.fail(fmt.Errorf("read entry %d of the log: %w", index, err))
		*l = raft.Log{Index: index, Type: raft.LogCommand}
	case l.Type == raft.LogCommand && len(l.Data) > shortEntry:
		l.Data = nil
	}
	return nil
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
// entry. It loads the data that the store from ForRaft has omitted. It fails once the storage has failed.
func (s *Storage) WithData(entries []*raft.Log, bytes int) ([]*raft.Log, error) {
	if err := s.health.Failure(); err != nil && len(entries) > 0 {
		return nil, err
	}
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
