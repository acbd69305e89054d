package storage

import (
	"bytes"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// raftStable is the stable store as Raft uses it. Raft panics if it cannot store its term, and must not continue in a
// term that it could forget. If that write fails, the store has already begun to stop the node (see Health.Failure), and
// raftStable ends the calling goroutine of Raft. Raft then answers nothing more, and its Shutdown still returns.
type raftStable struct {
	stableStore
	term    atomic.Uint64 // the term that is on disk
	newTerm func()        // called when a later term has been stored
}

// StableForRaft returns the stable store to give to raft.NewRaft. It never returns an error for a write of the term: it
// stops the node instead.
func (s *Storage) StableForRaft() raft.StableStore {
	return &raftStable{stableStore: s.Stable, newTerm: s.segments.allowReserved}
}

func (s *raftStable) GetUint64(key []byte) (uint64, error) {
	value, err := s.stableStore.GetUint64(key)
	if err == nil && bytes.Equal(key, termKey) {
		s.term.Store(value)
	}
	return value, err
}

func (s *raftStable) SetUint64(key []byte, value uint64) error {
	if !bytes.Equal(key, termKey) {
		return s.stableStore.SetUint64(key, value)
	}
	if value == s.term.Load() {
		return nil // raft.NewRaft stores the term that it has just read, on its caller's goroutine, which must not end
	}
	if s.stableStore.SetUint64(key, value) != nil {
		runtime.Goexit()
	}
	s.term.Store(value)
	s.newTerm()
	return nil
}
