package storage

import (
	"sort"

	"github.com/hashicorp/raft"
)

// commandSpan is a range of consecutive entries that are all commands of one term.
type commandSpan struct{ first, last, term uint64 }

// ScanCommands passes the log's commands from an index on to check, until that fails or an entry cannot be read. It must
// be called before Raft starts, and spares Raft two more passes over those entries: see raftLog.
func (s *Storage) ScanCommands(from uint64, check func(*raft.Log) error) error {
	last, _ := s.Log.LastIndex()
	var spans []commandSpan
	var l raft.Log
	for index := from; index <= last && s.Log.GetLog(index, &l) == nil; index++ {
		if l.Type != raft.LogCommand {
			continue
		}
		if err := check(&l); err != nil {
			return err
		}
		if n := len(spans) - 1; n >= 0 && spans[n].last+1 == index && spans[n].term == l.Term {
			spans[n].last = index
		} else {
			spans = append(spans, commandSpan{index, index, l.Term})
		}
	}
	s.Log.mu.Lock()
	defer s.Log.mu.Unlock()
	s.Log.scanned = spans
	return nil
}

// scannedTerm returns the term of an entry, if ScanCommands has found it to be a command and the log has not been
// truncated since.
func (c *cachedLog) scannedTerm(index uint64) (term uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := sort.Search(len(c.scanned), func(i int) bool { return c.scanned[i].last >= index })
	if i == len(c.scanned) || c.scanned[i].first > index {
		return 0, false
	}
	return c.scanned[i].term, true
}
