package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// summedStore is a Bolt file in which each value is followed by a checksum of its key and the value, because Bolt would
// not notice a corrupted value.
type summedStore struct{ StableStore }

// stableStore holds what a node must not forget, above all Raft's term and vote. A node that forgets them can vote
// twice in a term.
//
// A vote is a term and a candidate. Raft stores the term first and then the candidate. A crash in between would leave
// the new term next to the candidate of an earlier vote. Raft would take that for a vote it has given, and grant it
// again without comparing logs. The store therefore holds the vote's term back until the candidate arrives, and writes
// the candidate first. A crash then leaves the new candidate next to an older term, which does no harm: Raft ignores
// votes of earlier terms, and has already stored its current term.
type stableStore struct {
	summedStore
	heldTerm *[]byte // points to the term of a vote whose candidate has not arrived yet, or to nil if there is none
	health   *Health
}

var (
	// clusterKey holds the cluster's id, as node.json does. If the two differ, or this key is missing, the stable store
	// has been exchanged or lost, and the node must not vote.
	clusterKey = []byte("holdfast-cluster")

	// begunKey is set once the node has had log entries: see MarkBegun.
	begunKey = []byte("holdfast-begun")

	// divergedKey is set while the node's state differs from the majority's: see MarkDiverged.
	divergedKey = []byte("holdfast-diverged")

	// termKey, voteTermKey and voteKey are the keys under which Raft stores its current term and its last vote.
	termKey     = []byte("CurrentTerm")
	voteTermKey = []byte("LastVoteTerm")
	voteKey     = []byte("LastVoteCand")
)

// openStable opens the stable store at path and reads every value, so that damage is found at startup.
func openStable(disk FS, path string, health *Health) (s stableStore, err error) {
	s.heldTerm, s.health = new([]byte), health
	err = withBoltRecovery(path, func() (err error) {
		s.StableStore, err = disk.Stable(path)
		if err != nil {
			return err
		}
		has := map[string]bool{}
		for _, key := range [][]byte{clusterKey, begunKey, divergedKey, termKey, voteTermKey, voteKey} {
			switch _, err := s.Get(key); {
			case err == nil:
				has[string(key)] = true
			case !errors.Is(err, raftboltdb.ErrKeyNotFound):
				return err
			}
		}
		// Check that no key is lost: Raft stores its current term before any entries or vote, and a vote's term before
		// its candidate.
		for key, needs := range map[string][]byte{string(begunKey): termKey, string(voteKey): voteTermKey, string(voteTermKey): termKey} {
			if has[key] && !has[string(needs)] {
				return fmt.Errorf("it has %s but no %s", key, needs)
			}
		}
		return nil
	})
	if err != nil && s.StableStore != nil {
		s.Close()
	}
	return s, err
}

// Set stores a value. Raft's goroutine calls it for a vote, and other goroutines call it for the node's own keys. For
// those keys it must not touch heldTerm, which no mutex protects.
//
// While the data directory is gone, Set refuses to store a vote, which Raft then does not grant. It still accepts the
// current term, without which Raft cannot continue. A failed write stops the node, because the file may then show a
// vote that is not durable.
func (s stableStore) Set(key, value []byte) error {
	if err := s.health.Failure(); err != nil {
		return err
	}
	if err := s.health.Gone(); err != nil && (bytes.Equal(key, voteTermKey) || bytes.Equal(key, voteKey)) {
		return err
	}
	if err := s.setInOrder(key, value); err != nil {
		return s.health.fail(err)
	}
	return nil
}

// setInOrder stores a value, except that it holds back the term of a vote until the candidate is stored.
func (s stableStore) setInOrder(key, value []byte) error {
	switch {
	case bytes.Equal(key, voteTermKey):
		if _, err := s.Get(voteKey); err == nil {
			// Delay writing a vote's term only if an earlier vote's candidate is stored, which a crash could pair with
			// the new term.
			*s.heldTerm = bytes.Clone(value)
			return nil
		}
	case bytes.Equal(key, voteKey):
		return s.setCandidate(value)
	}
	return s.set(key, value)
}

func (s stableStore) setCandidate(candidate []byte) error {
	if err := s.set(voteKey, candidate); err != nil || *s.heldTerm == nil {
		return err
	}
	term := *s.heldTerm
	*s.heldTerm = nil
	return s.set(voteTermKey, term)
}

// has reports whether a key has a readable value that is not empty.
func (s summedStore) has(key []byte) bool {
	value, err := s.Get(key)
	return err == nil && len(value) > 0
}

func (s summedStore) set(key, value []byte) error {
	return s.StableStore.Set(key, binary.BigEndian.AppendUint32(append([]byte(nil), value...), valueSum(key, value)))
}

func (s summedStore) Get(key []byte) ([]byte, error) {
	stored, err := s.StableStore.Get(key)
	if err != nil {
		return nil, err
	}
	n := len(stored) - crc32.Size
	if n < 0 || binary.BigEndian.Uint32(stored[n:]) != valueSum(key, stored[:n]) {
		return nil, fmt.Errorf("checksum mismatch in %s", key)
	}
	return stored[:n], nil
}

func (s stableStore) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

func (s stableStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%s has %d bytes, want 8", key, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}

func valueSum(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}
