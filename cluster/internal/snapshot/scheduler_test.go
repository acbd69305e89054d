package snapshot

import (
	"testing"

	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// A node that is behind delays its snapshot, but not for ever.
func TestSnapshotWaitsForCatchingUp(t *testing.T) {
	own := replica.New(replica.Deps{Leader: &route.Leader{}})
	s := &Scheduler{Deps: Deps{SnapshotBytes: 100, Machine: fsm.New(), Replica: own, Dir: &datadir.Dir{Storage: &storage.Storage{}}}}
	for _, test := range []struct {
		bytes  int64
		commit uint64
		due    bool
	}{
		{99, 0, false}, {100, 0, true}, {100, replica.BehindEntries, true},
		{100, replica.BehindEntries + 1, false}, {199, replica.BehindEntries + 1, false}, {200, replica.BehindEntries + 1, true},
	} {
		s.effort.Store(test.bytes)
		own.NoteLeaderCommit(test.commit)
		if got := s.due(); got != test.due {
			t.Errorf("%d bytes applied, %d entries to come: due %v", test.bytes, test.commit, got)
		}
	}
}

// The log between two snapshots is several times as long as a snapshot, unless a start would need too much time or memory.
func TestLogBetweenSnapshots(t *testing.T) {
	for _, test := range []struct{ size, memory, want int64 }{
		{10, 0, 100}, {50, 0, 200}, {300, 0, 400}, {1000, 0, 1000}, {300, 1600, 200},
	} {
		s := &Scheduler{Deps: Deps{SnapshotBytes: 100}, size: test.size}
		s.SetMemory(test.memory)
		if got := s.dueAfterBytes(); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}
