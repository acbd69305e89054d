package storage

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// Raft reads up to 64 entries at a time for a node that was away. Together, long ones could take more memory than there is. So
// it gets them without their data, except the newest, which are in memory anyway.
func TestLongEntriesForRaft(t *testing.T) {
	s, err := openStorage(testConfig(t), true)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i, length := range []int{10, longEntry + 1, longEntry + 2, 20, longEntry + 3, longEntry + 4} {
		if err := s.Log.StoreLog(&raft.Log{Index: uint64(i + 1), Term: uint64(i + 10), Data: make([]byte, length)}); err != nil {
			t.Fatal(err)
		}
	}
	log := s.ForRaft(func() uint64 { return 5 })
	read := func() (entries []*raft.Log) {
		for i := range uint64(6) {
			var l raft.Log
			if err := log.GetLog(i+1, &l); err != nil || l.Index != i+1 || l.Term != i+10 {
				t.Errorf("entry %d: index %d, term %d, error %v", i+1, l.Index, l.Term, err)
			}
			entries = append(entries, &l)
		}
		return entries
	}
	lengths := func(entries []*raft.Log) (list []int) {
		for _, l := range entries {
			list = append(list, len(l.Data))
		}
		return list
	}
	for range 2 { // the second time, it knows the terms
		if got, want := lengths(read()), []int{10, 0, 0, 20, 0, longEntry + 4}; fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("raft reads entries of %d bytes, want %d", got, want)
		}
	}
	for _, test := range []struct{ bytes, from, want int }{{1 << 30, 0, 6}, {2*longEntry + 13, 0, 3}, {2*longEntry + 12, 0, 2}, {1, 1, 1}} {
		entries, err := s.WithData(read()[test.from:], test.bytes)
		if err != nil || len(entries) != test.want {
			t.Errorf("%d entries fit into %d bytes, want %d; error %v", len(entries), test.bytes, test.want, err)
		}
		for _, l := range entries {
			if len(l.Data) == 0 {
				t.Errorf("entry %d has no data", l.Index)
			}
		}
	}
	old := read()
	if err := log.DeleteRange(1, 2); err != nil {
		t.Fatal(err)
	}
	if err := log.GetLog(2, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an entry that is gone: %v", err)
	}
	if _, err := s.WithData(old[1:], 1); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("the data of an entry that is gone: %v", err)
	}
}

// After a restart, raft queues the whole log for the state machine. It gets only short entries with their data, and no error for
// an entry that the disk cannot read, at which it would panic.
func TestUnappliedEntriesForRaft(t *testing.T) {
	config, disk := testConfig(t), &failingDisk{FS: SystemFS{}, errno: syscall.EIO}
	config.FS = disk
	s := newMember(t, config, 0)
	lengths := []int{shortEntry, shortEntry + 1, readAheadBytes, 1} // the third is never read ahead
	for i, length := range lengths {
		if err := s.Log.StoreLog(&raft.Log{Index: uint64(i + 1), Term: 7, Data: make([]byte, length)}); err != nil {
			t.Fatal(err)
		}
	}
	s.Close()
	s = must(startMember(config))
	defer s.Close()
	log := s.ForRaft(func() uint64 { return 0 })
	for i, want := range []int{shortEntry, 0, 0, 1} {
		l := new(raft.Log)
		if err := log.GetLog(uint64(i+1), l); err != nil || len(l.Data) != want {
			t.Errorf("raft reads entry %d with %d bytes, want %d; error %v", i+1, len(l.Data), want, err)
		}
		if _, err := s.WithData([]*raft.Log{l}, 0); err != nil || len(l.Data) != lengths[i] {
			t.Errorf("entry %d has %d bytes, want %d; error %v", i+1, len(l.Data), lengths[i], err)
		}
	}

	var fatal error
	s.health.Fatal = func(err error) { fatal = err }
	disk.failAt(1)
	l := new(raft.Log)
	if err := log.GetLog(3, l); err != nil || !errors.Is(fatal, syscall.EIO) {
		t.Errorf("an unreadable entry: error %v, fatal error %v", err, fatal)
	}
	if _, err := s.WithData([]*raft.Log{l}, 0); err == nil {
		t.Error("the stand-in for an unreadable entry can be sent and applied")
	}
}
