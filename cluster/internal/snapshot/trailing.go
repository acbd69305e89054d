package snapshot

import "holdfast/cluster/internal/consensus"

// KeepLog sets the function that tells from which index on a snapshot should leave the entries in the log; 0 means none. The
// limit on the log's bytes holds all the same, so a reader that falls too far behind finds its entries gone.
func (s *Scheduler) KeepLog(from func() uint64) { s.keepFrom.Store(&from) }

// place is how far the node was when it had applied so many bytes.
type place struct {
	index uint64
	bytes int64
}

// trailingBytes returns about how many bytes of log a snapshot leaves.
func (s *Scheduler) trailingBytes() int64 {
	return 2 * s.withinMemory(max(s.SnapshotBytes, s.size))
}

// notePlace notes how far the node is, if it has applied much since the last time.
func (s *Scheduler) notePlace() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := place{s.Machine.Index(), s.effort.Load()}
	if last := len(s.places) - 1; last < 0 || now.bytes-s.places[last].bytes >= s.trailingBytes()/16 {
		s.places = append(s.places, now)
	}
}

// keepSlack covers the entries that arrive between the choice of a number of trailing entries and raft's use of it.
const keepSlack = 4096

// kept returns the index of KeepLog, or 0.
func (s *Scheduler) kept() uint64 {
	if from := s.keepFrom.Load(); from != nil {
		return (*from)()
	}
	return 0
}

// trailing returns how many entries a snapshot leaves in the log: TrailingLogs for nodes that were away, or those of KeepLog,
// but not much more than trailingBytes. A few thousand long entries would fill the disk.
func (s *Scheduler) trailing(last uint64) uint64 {
	wanted := s.TrailingLogs
	if kept := s.kept(); kept > 0 {
		wanted = max(wanted, last-min(kept, last)+keepSlack)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	from := s.effort.Load() - s.trailingBytes()
	for len(s.places) > 1 && s.places[1].bytes <= from {
		s.places = s.places[1:]
	}
	if len(s.places) == 0 || s.places[0].bytes > from || s.places[0].index >= last {
		return wanted
	}
	return min(wanted, last-s.places[0].index)
}

// setTrailing tells raft the result of trailing. Raft counts them from the end of the log once the snapshot is written.
func (s *Scheduler) setTrailing(r consensus.Raft) error {
	c := r.ReloadableConfig()
	c.TrailingLogs = s.trailing(r.LastIndex())
	return r.ReloadConfig(c)
}
