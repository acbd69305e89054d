package storage

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/loghistory"
)

// ErrCommitted is wrapped by the error for a change that would make the node lose an entry that it knows to be
// committed. Raft never asks for such a change, unless a majority has restarted from old copies of its directories and
// forgotten the entry.
var ErrCommitted = errors.New("this node's entries there may be the last copy of acknowledged writes")

// committedLog is a log store that refuses to delete an entry known to be committed until a snapshot covers it. It also
// maintains the log's history, with which a leader's log is compared before Raft follows that leader. Package forkguard
// describes the whole protection against forked logs.
type committedLog struct {
	raft.LogStore
	snapshots raft.SnapshotStore

	mu      sync.Mutex
	history loghistory.History
	floor   uint64        // highest index known to be committed, even if Raft has forgotten it: see loadHistory and Installed
	commit  func() uint64 // returns Raft's commit index; nil until TrackCommit is called

	// baseTerm is the term of the snapshot from which the log continued at startup or after Installed. It stands in for
	// the term of entries that are older than all leader terms (epochs) in the log's history.
	baseTerm uint64
	// installed is the index of the last snapshot passed to Installed. If Raft could not clear the log, the log may
	// hold obsolete entries up to that index.
	installed uint64
}

// committed returns the index up to which the log is known to be committed. The caller holds mu.
func (l *committedLog) committed() uint64 {
	if l.commit != nil {
		l.floor = max(l.floor, min(l.commit(), l.history.Last))
	}
	return l.floor
}

func (l *committedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *committedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, entry := range entries {
		if entry.Index > l.floor { // the log's history already includes the committed entries, up to the index l.floor
			l.history = withEntry(l.history, entry)
		}
	}
	return nil
}

// withEntry returns the history of a log after it has stored an entry, which may replace the entries from its index on.
func withEntry(h loghistory.History, entry *raft.Log) loghistory.History {
	if entry.Index <= h.Last {
		h = h.EndAt(entry.Index - 1)
	}
	if entry.Index > h.Last+1 || entry.Type == raft.LogNoop && entry.Term <= h.Current().Term {
		h.Epochs = nil
	}
	if entry.Type == raft.LogNoop {
		return h.Begin(loghistory.Epoch{Term: entry.Term, First: entry.Index, Stamp: entry.AppendedAt.UnixNano()})
	}
	h.Last = entry.Index
	return h
}

// DeleteRange deletes a range of entries, or returns an ErrCommitted if that would lose a committed one. It leaves the
// log's history (see Storage.History) unchanged until the next entries or snapshot arrive, because a peer that saw the
// history shrink would conclude that this node runs on an old copy of its data directory.
func (l *committedLog) DeleteRange(from, to uint64) error {
	l.mu.Lock()
	committed := l.committed()
	l.mu.Unlock()
	if err := l.checkDelete(from, min(to, committed)); err != nil {
		return err
	}
	return l.LogStore.DeleteRange(from, to)
}

// checkDelete returns an ErrCommitted unless the committed entries in the range [from, to] may be deleted: they must be
// at the beginning of the log, and the newest snapshot must cover them.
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

// newestSnapshot returns the metadata of the newest snapshot, or the zero value if there is none.
func newestSnapshot(snapshots raft.SnapshotStore) (raft.SnapshotMeta, error) {
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return raft.SnapshotMeta{}, err
	}
	return *list[0], nil
}

// TrackCommit gives the log a function that returns Raft's commit index, so that it knows which entries to protect. The
// function must not block.
func (s *Storage) TrackCommit(index func() uint64) {
	s.committed.mu.Lock()
	defer s.committed.mu.Unlock()
	s.committed.commit = index
}

// History returns the history of the log, and the position of the last entry that is both known to be committed and on
// disk.
func (s *Storage) History() (loghistory.History, loghistory.Position) {
	l := s.committed
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.history.At(min(l.committed(), s.Durable()))
	if p.Epoch.Term == 0 && len(l.history.Epochs) < loghistory.MaxEpochs {
		p.Epoch.Term = l.baseTerm
	}
	return l.history, p
}

// CheckHistory returns an ErrCommitted if a leader's log history conflicts with this node's: it contradicts this node's
// last committed entry, or has a different epoch (one leader's run of entries) for one of this node's terms. If there
// is no conflict, the node adopts those of the leader's epochs that are older than its own history.
func (s *Storage) CheckHistory(leader loghistory.History) error {
	own, committed := s.History()
	if leader.Contradicts(committed) {
		return fmt.Errorf("its log has another history at index %d: %w", committed.Index, ErrCommitted)
	}
	// Refuse a log in which one of this node's terms had a different leader, even beyond the committed position. Nobody
	// can tell whether this node's entries of that term were committed, and Raft would keep them as if they were the
	// current leader's.
	if e, found := own.Rival(leader); found {
		return fmt.Errorf("its log has another leader for term %d, from index %d on: %w", e.Term, e.First, ErrCommitted)
	}
	s.committed.mu.Lock()
	defer s.committed.mu.Unlock()
	s.committed.history = s.committed.history.Inherit(leader, committed.Index)
	return nil
}

// CheckEntries returns an ErrCommitted if one of a leader's entries differs from this node's committed entry at the
// same index. That exposes a forked leader that sends no history: one of an earlier release, or one that was resumed
// from a copy of its memory.
func (s *Storage) CheckEntries(entries []*raft.Log) error {
	s.committed.mu.Lock()
	installed, committed := s.committed.installed, s.committed.committed()
	s.committed.mu.Unlock()
	for _, entry := range entries {
		if entry.Index <= installed || entry.Index > committed {
			continue
		}
		var own raft.Log
		if s.Log.GetLog(entry.Index, &own) == nil && (own.Term != entry.Term || !own.AppendedAt.Equal(entry.AppendedAt)) {
			return fmt.Errorf("it sends an entry of term %d for index %d: %w", entry.Term, entry.Index, ErrCommitted)
		}
	}
	return nil
}

// CheckSnapshot returns an ErrCommitted if a leader's snapshot, which ends at the given index and term, cannot come
// from a log that has this node's committed entries.
func (s *Storage) CheckSnapshot(index, term uint64) error {
	h, committed := s.History()
	last := committed.Epoch.Term // term of this node's last committed entry; 0 if unknown
	// Terms never decrease along a log, so the snapshot's term must fit its position relative to the last committed
	// entry.
	tooLow := index >= committed.Index && term < last
	tooHigh := index <= committed.Index && term > last && last != 0
	differs := index <= committed.Index && h.Contradicts(loghistory.Position{Index: index, Epoch: loghistory.Epoch{Term: term}})
	if tooLow || tooHigh || differs {
		return fmt.Errorf("its snapshot ends with term %d at index %d: %w", term, index, ErrCommitted)
	}
	return nil
}

// Installed records that Raft has replaced the log by a leader's snapshot, which ends at the given index and term.
// leader is that leader's log history, or the zero value if it sent none.
func (s *Storage) Installed(index, term uint64, leader loghistory.History) {
	s.committed.mu.Lock()
	defer s.committed.mu.Unlock()
	s.committed.history, s.committed.baseTerm = leader.EndAt(index), term
	s.committed.floor, s.committed.installed = index, index
}
