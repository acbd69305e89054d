package storage

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// After a scan, Raft learns the type and term of each entry without reading commands again. Entries that replace scanned ones
// have their own term.
func TestRaftAfterScan(t *testing.T) {
	t.Parallel()
	config, disk := testConfig(t), &countingDisk{FS: SystemFS{}}
	config.FS, config.SegmentBytes = disk, 1<<20
	s := newMember(t, config, 0)
	defer s.Close()
	entries := append(testEntries(1, 400, 1), testEntries(401, 1200, 2)...)
	entries[99].Type = raft.LogBarrier
	if err := errors.Join(s.Log.StoreLogs(entries[:600]), s.Log.StoreLogs(entries[600:])); err != nil {
		t.Fatal(err)
	}
	commands := 0
	if err := s.ScanCommands(1, func(*raft.Log) error { commands++; return nil }); err != nil || commands != len(entries)-1 {
		t.Fatalf("the scan has found %d commands: %v", commands, err)
	}
	log := s.ForRaft(func() uint64 { return 0 })
	compare := func() {
		t.Helper()
		for _, want := range entries {
			var got raft.Log
			if err := log.GetLog(want.Index, &got); err != nil || got.Index != want.Index || got.Term != want.Term || got.Type != want.Type {
				t.Fatalf("entry %d has term %d and type %v: %v", want.Index, got.Term, got.Type, err)
			}
		}
	}
	disk.bytes.Store(0)
	compare()
	if read := disk.bytes.Load(); read > 2*readAheadBytes {
		t.Errorf("Raft has read %d bytes", read)
	}
	entries = append(entries[:500], testEntries(501, 1100, 3)...)
	if err := errors.Join(log.DeleteRange(501, 1200), log.StoreLogs(entries[500:])); err != nil {
		t.Fatal(err)
	}
	compare()
}
