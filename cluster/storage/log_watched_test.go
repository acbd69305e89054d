package storage

import (
	"os"
	"syscall"
	"testing"
)

// Whichever call fails while raft removes entries, the log either refuses before it has changed
// anything, or ends the node and accepts nothing more. After a restart it has the entries that were
// to stay.
func TestFailedTruncation(t *testing.T) {
	t.Parallel()
	original := testConfig(t)
	newMember(t, original, 20).Close()
	for name, test := range map[string]struct{ min, max uint64 }{"a conflicting suffix": {11, 20}, "all entries": {1, 20}} {
		t.Run(name, func(t *testing.T) {
			fatals := 0
			for nth, failed := 1, true; failed; nth++ {
				config, disk := testConfig(t), &failingDisk{FS: SystemFS{}, errno: syscall.ENOSPC}
				config.FS = disk
				if err := os.CopyFS(config.Dir, os.DirFS(original.Dir)); err != nil {
					t.Fatal(err)
				}
				s := must(startMember(config))
				var fatal error
				s.health.Fatal = func(err error) { fatal = err }
				s.Stable.Set(begunKey, nil) // no snapshot stands in for the entries
				replace := func() error {   // as raft does
					if err := s.Log.DeleteRange(test.min, test.max); err != nil {
						return err
					}
					return s.Log.StoreLogs(testEntries(test.min, test.max, 2))
				}
				disk.failAt(nth)
				err := replace()
				failed = disk.disarm()
				if err != nil {
					fatals++
					s.health.setDiskErr(nil)
					if fatal == nil || replace() == nil {
						t.Errorf("call %d: after %v the log goes on (fatal: %v)", nth, err, fatal)
					}
				}
				s.Close()
				if s, err = startMember(config); err != nil {
					t.Fatalf("call %d: %v", nth, err)
				}
				if test.min > 1 {
					wantEntries(t, s.Log, 1, test.min-1)
				}
				s.Close()
			}
			if fatals == 0 {
				t.Error("no failure had an effect")
			}
		})
	}
}

// Without room for the next segment, the log refuses to remove its end and stays usable.
func TestTruncationWithoutRoom(t *testing.T) {
	config, disk := testConfig(t), &failingDisk{FS: SystemFS{}, errno: syscall.ENOSPC, lasting: true}
	config.FS = disk
	s := newMember(t, config, 20)
	defer s.Close()
	s.segments.spareSize = 0
	disk.failAt(1)
	if err := s.Log.DeleteRange(1, 20); !noRoom(err) || !s.health.IsFull() {
		t.Fatalf("got %v, want a full disk", err)
	}
	disk.disarm()
	wantEntries(t, s.Log, 1, 20)
	s.RecheckRoom()
	if err := s.Log.DeleteRange(11, 20); err != nil {
		t.Error(err)
	}
}
