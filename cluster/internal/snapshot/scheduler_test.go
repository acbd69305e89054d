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

// The log between two snapshots is several times as long as a small snapshot, and as long as a large one, whatever the memory.
// It is shorter only if its entries are slow to replay.
func TestLogBetweenSnapshots(t *testing.T) {
	const entry = 4 << 10 // bytes; the unit of all sizes below
	for _, test := range []struct {
		size, memory int64
		effort, want int // the replay cost of each byte; the entries after which a snapshot is due
	}{
		{10, 0, 1, 100}, {50, 0, 1, 200}, {300, 0, 1, 400}, {1000, 0, 1, 1000}, {100, 1600, 1, 200}, {700, 1600, 1, 700},
		{50, 0, 2, 100}, {1000, 0, logFactor, 1000}, {1000, 0, 10 * logFactor, 100},
	} {
		s := &Scheduler{Deps: Deps{SnapshotBytes: 100 * entry}, size: test.size * entry}
		s.SetMemory(test.memory * entry)
		got := 0
		for ; !s.logHasGrown(1); got++ {
			s.NoteApplied(entry, test.effort*entry)
		}
		if got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

// Single writes bring a large snapshot sooner than their bytes would, but it stays a quarter of the blocks that the disk has
// written for them. Neither batches nor the single writes to a small keyspace bring a snapshot sooner.
func TestShortEntriesDoNotPileUp(t *testing.T) {
	const perEntry, snapshotBytes = 512, 64 << 20
	for _, test := range []struct {
		name              string
		size, entry, want int // bytes of the snapshot and of each entry; entries until the next snapshot
	}{
		{"single saves", 400 << 20, 512, 400 << 10},
		{"single touches", 400 << 20, 64, 4 * snapshotBytes / (64 + perEntry)},
		{"single touches of many sessions", 1600 << 20, 64, 1600 << 10},
		{"batches", 400 << 20, 4 << 10, 100 << 10},
		{"single saves of few sessions", 4 << 20, 512, snapshotBytes / (512 + perEntry)},
	} {
		s := &Scheduler{Deps: Deps{SnapshotBytes: snapshotBytes}, size: int64(test.size)}
		got := 0
		for ; !s.logHasGrown(1); got++ {
			s.NoteApplied(test.entry, test.entry+perEntry)
		}
		if got < test.want || got > test.want+1 {
			t.Errorf("%s: a snapshot after %d entries, want %d", test.name, got, test.want)
		}
	}
}

// Whether clients add sessions or overwrite them, and whether those are short or long, snapshots write at most 1.3 bytes for
// each byte of log. The log never outgrows the limit on the keys, with which the manual sizes the disk.
func TestSnapshotsWriteAboutAsMuchAsClients(t *testing.T) {
	const perEntry, perKey = 512, 200 // the replay cost of an entry, and the memory of a key, beside their bytes
	for _, memory := range []int64{512 << 20, 4 << 30, 64 << 30} {
		for _, session := range []int64{250, 4000} {
			s := &Scheduler{Deps: Deps{SnapshotBytes: 64 << 20}}
			s.SetMemory(memory)
			most := memory / 2 / (session + perKey)
			step := most / 1000
			var keys, written int64
			for range 10_000 {
				keys = min(most, keys+step)
				s.used.Store(keys * (session + perKey))
				s.NoteApplied(int(step*session), int(step*(session+perEntry)))
				logged := s.logged.Load()
				if logged-s.logAtSnapshot.logged > memory/2 {
					t.Fatalf("memory %d, sessions of %d: the log has %d bytes", memory, session, logged-s.logAtSnapshot.logged)
				}
				if s.logHasGrown(1) {
					s.size, s.usedAtSnapshot, s.logAtSnapshot = keys*session, s.used.Load(), s.totals()
					written += s.size
				}
				if ratio := float64(written) / float64(logged); ratio > 1.3 && keys > most/2 {
					t.Fatalf("memory %d, sessions of %d: snapshots have written %.2f bytes for each of %d", memory, session, ratio, logged)
				}
			}
			if written == 0 {
				t.Errorf("memory %d, sessions of %d: no snapshot", memory, session)
			}
		}
	}
}
