package snapshot

import "holdfast/cluster/internal/consensus"

// KeepLog sets a callback that returns the first log index that snapshots should leave in the log, or 0 for none. The
// limit on the log's size still applies, so a reader that falls too far behind finds its entries gone.
func (s *Scheduler) KeepLog(from func() uint64) { s.keepFrom.Store(&from) }

// logPosition pairs an applied log index with the total cost of the entries up to it, so that a size of log can be
// converted to a number of entries. An entry's cost is about its size in bytes, or more if it is slow to apply.
type logPosition struct {
	index uint64
	bytes int64
}

// trailingBytes returns the approximate limit on the bytes of log that remain after a snapshot.
func (s *Scheduler) trailingBytes() int64 {
	return 2 * s.withinMemory(max(s.SnapshotBytes, s.size))
}

// notePosition samples the applied index and the entries' total cost, if that has grown by a sixteenth of trailingBytes
// since the last sample.
func (s *Scheduler) notePosition() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := logPosition{s.Machine.Index(), s.effort.Load()}
	if last := len(s.positions) - 1; last < 0 || now.bytes-s.positions[last].bytes >= s.trailingBytes()/16 {
		s.positions = append(s.positions, now)
	}
}

// keepSlack is how many extra entries a snapshot leaves in the log for KeepLog. It covers the entries that are appended
// between choosing how many to keep and raft's truncation of the log.
const keepSlack = 4096

// kept returns the first log index that the KeepLog callback wants to keep, or 0 if there is none.
func (s *Scheduler) kept() uint64 {
	if from := s.keepFrom.Load(); from != nil {
		return (*from)()
	}
	return 0
}

// trailing returns how many entries a snapshot should leave in a log that ends at index last: TrailingLogs, for
// followers that were briefly away, or more if KeepLog needs them. It caps the result at about trailingBytes, because a
// few thousand long entries would fill the disk.
func (s *Scheduler) trailing(last uint64) uint64 {
	wanted := s.TrailingLogs
	if kept := s.kept(); kept > 0 {
		wanted = max(wanted, last-min(kept, last)+keepSlack)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	from := s.effort.Load() - s.trailingBytes()
	for len(s.positions) > 1 && s.positions[1].bytes <= from {
		s.positions = s.positions[1:]
	}
	if len(s.positions) == 0 || s.positions[0].bytes > from || s.positions[0].index >= last {
		return wanted
	}
	return min(wanted, last-s.positions[0].index)
}

// setTrailing sets raft's TrailingLogs to the result of trailing. Raft counts those entries from the end of the log
// once the snapshot is written.
func (s *Scheduler) setTrailing(r consensus.Raft) error {
	c := r.ReloadableConfig()
	c.TrailingLogs = s.trailing(r.LastIndex())
	return r.ReloadConfig(c)
}
