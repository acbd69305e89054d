package storage

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sort"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/loghistory"
)

// SaveCommitted durably stores the log's history up to the last committed entry, if that entry has changed. The history
// lists the epochs, each of which is the run of entries that one leader wrote in one term. The record is needed because
// Raft forgets its commit index at a restart, and a snapshot does not keep the epochs. SaveCommitted must not run
// concurrently with itself.
func (s *Storage) SaveCommitted() error {
	h, committed := s.History()
	if committed.Index == s.savedCommitted {
		return nil
	}
	if err := writeRecord(s.fs, filepath.Join(s.dir, committedFile), h.EndAt(committed.Index)); err != nil {
		return err
	}
	s.savedCommitted = committed.Index
	return nil
}

// loadHistory rebuilds the log's history at startup: it loads what SaveCommitted has stored, and extends it with the
// epochs found in the log. A damaged record is logged and ignored.
func (s *Storage) loadHistory(log *slog.Logger) error {
	l := s.committed
	first, firstErr := l.FirstIndex()
	last, lastErr := l.LastIndex()
	snapshot, err := newestSnapshot(s.Snapshots)
	if err := errors.Join(firstErr, lastErr, err); err != nil {
		return err
	}
	if last == 0 {
		first, last = snapshot.Index+1, snapshot.Index
	}
	var h loghistory.History
	err = readRecord(s.fs, filepath.Join(s.dir, committedFile), &h)
	if isDamage(err) {
		log.Warn("record of the committed entries ignored", "error", withoutAdvice(err))
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.savedCommitted = h.Last
	h = h.EndAt(min(h.Last, last))
	l.floor = max(h.Last, snapshot.Index)
	l.baseTerm = snapshot.Term
	// Snapshots may have replaced entries between the stored history and the start of the log. If the term changed
	// among them, an unknown epoch (one leader's run of entries) began there.
	if h.Last+1 < first {
		if h.Current().Term != snapshot.Term {
			h.Epochs = nil
		}
		h.Last = first - 1
	}
	l.history, err = scanEpochs(l, h, last)
	return err
}

// scanEpochs extends a history with the log's epochs (each one leader's run of entries) up to the given index. It finds
// the end of each term by binary search, since terms never decrease, and so reads few entries.
func scanEpochs(log raft.LogStore, h loghistory.History, last uint64) (_ loghistory.History, err error) {
	read := func(index uint64) (entry raft.Log) {
		err = errors.Join(err, log.GetLog(index, &entry))
		return entry
	}
	for h.Last < last && err == nil {
		first := read(h.Last + 1)
		h = withEntry(h, &first)
		rest := sort.Search(int(last-h.Last), func(i int) bool { return read(first.Index+1+uint64(i)).Term > first.Term })
		h.Last += uint64(rest)
	}
	return h, err
}
