package storage

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// unlistedDisk has a list of segments that accepts only the first two.
type unlistedDisk struct{ FS }

type unlistedStore struct{ StableStore }

func (d unlistedDisk) Stable(path string) (StableStore, error) {
	s, err := d.FS.Stable(path)
	return unlistedStore{s}, err
}

func (s unlistedStore) Set(key, value []byte) error {
	if bytes.Count(value, []byte("BaseIndex")) > 2 {
		return errUnlisted
	}
	return s.StableStore.Set(key, value)
}

var errUnlisted = errors.New("no")

// The last segment is full, and the next one cannot be added to the list. The log reports that as
// fatal, and continues after a restart. A crash at this moment leaves the same files.
func TestUnfinishedRotation(t *testing.T) {
	var fatal error
	open := func(disk FS, dir string, fresh bool) *Storage {
		config := testConfig(t)
		config.Dir, config.FS = dir, disk
		s, err := Open(config, "c", fresh, &Health{Latency: func(string, time.Time) {}, Fatal: func(err error) { fatal = err }})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	dir := t.TempDir()
	s, index := open(unlistedDisk{SystemFS{}}, dir, true), uint64(0)
	var err error
	store := func() {
		index++
		err = s.Log.StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, 1000)})
	}
	for range 200 {
		if store(); err != nil {
			break
		}
	}
	if err == nil || !errors.Is(fatal, errUnlisted) {
		t.Fatalf("a log that cannot continue returns %v, and reports %v as fatal", err, fatal)
	}
	index--
	for _, want := range []uint64{index, index + 200} { // after the repair, and after more entries
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = open(SystemFS{}, dir, false)
		if last, err := s.Log.LastIndex(); err != nil || last != want {
			t.Fatalf("the log ends at %d, %v, want %d", last, err, want)
		}
		for i := range want {
			var entry raft.Log
			if err := s.Log.GetLog(i+1, &entry); err != nil || entry.Index != i+1 {
				t.Fatalf("entry %d: %v", i+1, err)
			}
		}
		for range 200 {
			if store(); err != nil {
				t.Fatalf("entry %d: %v", index, err)
			}
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}
