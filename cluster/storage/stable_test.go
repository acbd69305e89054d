package storage

import (
	"errors"
	"slices"
	"testing"
)

// crashingDisk has a stable store that accepts a number of values (left), and then no more.
type crashingDisk struct {
	SystemFS
	left *int
}

type crashingStore struct {
	StableStore
	left *int
}

var errCrashed = errors.New("crashed")

func (d crashingDisk) Stable(path string) (StableStore, error) {
	s, err := d.SystemFS.Stable(path)
	return crashingStore{s, d.left}, err
}

func (s crashingStore) Set(key, value []byte) error {
	if *s.left--; *s.left < 0 {
		return errCrashed
	}
	return s.StableStore.Set(key, value)
}

// After a crash at any point of a vote, the store has that vote or none for the node's current
// term. If it had the term of one vote and the candidate of another, raft would take that for a
// vote that it has given.
func TestVoteAfterCrash(t *testing.T) {
	type vote struct {
		term      uint64
		candidate string
	}
	// The same order as in raft.
	store := func(s stableStore, v vote) error {
		return errors.Join(s.SetUint64(termKey, v.term), s.SetUint64(voteTermKey, v.term), s.Set(voteKey, []byte(v.candidate)))
	}
	votes := []vote{{2, "a"}, {3, "b"}, {5, "a"}}
	for crash := range 3*len(votes) + 1 {
		path, left := t.TempDir()+"/stable.db", crash
		s, err := openStable(crashingDisk{left: &left}, path, &Health{})
		if err != nil {
			t.Fatal(err)
		}
		given := vote{} // the last one that another node may know of
		for _, v := range votes {
			if err = store(s, v); err != nil {
				break
			}
			given = v
		}
		s.Close()
		if s, err = openStable(SystemFS{}, path, &Health{}); err != nil {
			t.Fatalf("after %d values: %v", crash, err)
		}
		term, _ := s.GetUint64(termKey)
		votedIn, _ := s.GetUint64(voteTermKey)
		candidate, _ := s.Get(voteKey)
		got := vote{votedIn, string(candidate)}
		if term == given.term && got != given {
			t.Errorf("after %d values: vote %v has become %v", crash, given, got)
		}
		if term == votedIn && candidate != nil && !slices.Contains(votes, got) {
			t.Errorf("after %d values: the vote %v was never given", crash, got)
		}
		s.Close()
	}
}

// MarkDiverged may be called while raft votes. This test is for the race detector.
func TestMarkDuringVote(t *testing.T) {
	s, err := openStable(SystemFS{}, t.TempDir()+"/stable.db", &Health{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	marked := make(chan error, 1)
	go func() { marked <- s.Set(divergedKey, []byte{1}) }()
	for term := uint64(2); term < 5; term++ {
		if err := errors.Join(s.SetUint64(termKey, term), s.SetUint64(voteTermKey, term), s.Set(voteKey, []byte("a"))); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-marked; err != nil {
		t.Fatal(err)
	}
	if mark, err := s.Get(divergedKey); err != nil || len(mark) == 0 {
		t.Errorf("the mark is %q, %v", mark, err)
	}
	if term, err := s.GetUint64(voteTermKey); err != nil || term != 4 {
		t.Errorf("the vote is of term %d, %v, want 4", term, err)
	}
}
