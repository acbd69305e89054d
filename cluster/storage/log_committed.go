package storage

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/epoch"
)

// ErrCommitted is part of the error for a change that would cost the node an entry that it knows to be committed. Raft
// rules that out, unless a majority has returned to old copies of its directories and forgotten the entry.
var ErrCommitted = errors.New("this node's entries there may be the last copy of acknowledged writes")

// committedLog keeps every entry that is known to be committed until a snapshot has it. It also keeps the log's history,
// by which a leader's log is compared with this one before raft follows that leader.
type committedLog struct {
	raft.LogStore
	snapshots raft.SnapshotStore

	mu      sync.Mutex
	history epoch.History
	floor   uint64        // is committed, whatever raft knows: see loadHistory and Installed
	commit  func() uint64 // raft's commit index; nil until TrackCommit
}

// committed returns the history, and the index up to which it is known to be committed.
func (l *committedLog) committed() (epoch.History, uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.commit != nil {
		l.floor = max(l.floor, min(l.commit(), l.history.Last))
	}
	return l.history, l.floor
}

func (l *committedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *committedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, entry := range entries {
		l.history = withEntry(l.history, entry)
	}
	return nil
}

// withEntry returns the history of a log that has stored an entry.
func withEntry(h epoch.History, entry *raft.Log) epoch.History {
	if entry.Index <= h.Last {
		return h // a snapshot has it
	}
	if entry.Index > h.Last+1 || entry.Type == raft.LogNoop && entry.Term <= h.Current().Term {
		h.Epochs = nil
	}
	if entry.Type == raft.LogNoop {
		return h.Begin(epoch.Epoch{Term: entry.Term, First: entry.Index, Stamp: entry.AppendedAt.UnixNano()})
	}
	h.Last = entry.Index
	return h
}

func (l *committedLog) DeleteRange(from, to uint64) error {
	_, committed := l.committed()
	if err := l.checkDelete(from, min(to, committed)); err != nil {
		return err
	}
	if err := l.LogStore.DeleteRange(from, to); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if to >= l.history.Last {
		l.history = l.history.EndAt(min(l.history.Last, max(from-1, committed)))
	}
	return nil
}

// checkDelete lets committed entries go only from the beginning of the log, and only as far as a snapshot has them.
func (l *committedLog) checkDelete(from, to uint64) error {
	if from > to {
		return nil
	}
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	snapshot, err := newestSnapshot(l.snapshots)
	if err == nil && (from > first || to > snapshot.Index) {
		err = fmt.Errorf("remove entries %d to %d: %w", from, to, ErrCommitted)
	}
	return err
}

// newestSnapshot returns the zero value if there is none.
func newestSnapshot(snapshots raft.SnapshotStore) (raft.SnapshotMeta, error) {
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return raft.SnapshotMeta{}, err
	}
	return *list[0], nil
}

// TrackCommit tells the log where to learn how far it is committed. index must not block.
func (s *Storage) TrackCommit(index func() uint64) {
	s.committed.mu.Lock()
	defer s.committed.mu.Unlock()
	s.committed.commit = index
}

// History returns the history of the log, and the last position that is known to be committed and is on the disk.
func (s *Storage) History() (epoch.History, epoch.Position) {
	h, committed := s.committed.committed()
	return h, h.At(min(committed, s.Durable()))
}

// CheckHistory returns an ErrCommitted unless a leader with this history has all that this node has committed. Otherwise
// the node takes over the epochs that its own log is too short to know.
func (s *Storage) CheckHistory(leader epoch.History) error {
	own, committed := s.History()
	if leader.Contradicts(committed) {
		return fmt.Errorf("its log has another history at index %d: %w", committed.Index, ErrCommitted)
	}
	// Nobody can tell whether these entries were committed, and raft would keep them as the leader's own.
	if e, found := own.Rival(leader); found {
		return fmt.Errorf("its log has another leader for term %d, from index %d on: %w", e.Term, e.First, ErrCommitted)
	}
	s.committed.mu.Lock()
	defer s.committed.mu.Unlock()
	s.committed.history = s.committed.history.Inherit(leader, committed.Index)
	return nil
}

// CheckEntries returns an ErrCommitted if one of a leader's entries differs from the committed one of its index. That
// exposes a leader of an earlier release, which sends no history, and one that was resumed from a copy of its memory.
func (s *Storage) CheckEntries(entries []*raft.Log) error {
	_, committed := s.committed.committed()
	for _, entry := range entries {
		if entry.Index > committed {
			break
		}
		var own raft.Log
		if s.Log.GetLog(entry.Index, &own) == nil && (own.Term != entry.Term || !own.AppendedAt.Equal(entry.AppendedAt)) {
			return fmt.Errorf("it sends an entry of term %d for index %d: %w", entry.Term, entry.Index, ErrCommitted)
		}
	}
	return nil
}

// CheckSnapshot returns an ErrCommitted if a snapshot's last entry cannot belong to a log with this node's committed entries.
func (s *Storage) CheckSnapshot(index, term uint64) error {
	h, committed := s.History()
	own := h.At(min(index, committed.Index)).Epoch.Term
	if term < own || own != 0 && term > own && index <= committed.Index {
		return fmt.Errorf("its snapshot ends with term %d at index %d: %w", term, index, ErrCommitted)
	}
	return nil
}

// Installed records that raft has replaced the log by a leader's snapshot. The history is empty if that leader sends none.
func (s *Storage) Installed(index uint64, leader epoch.History) {
	s.committed.mu.Lock()
	defer s.committed.mu.Unlock()
	s.committed.history, s.committed.floor = leader.EndAt(index), index
}
