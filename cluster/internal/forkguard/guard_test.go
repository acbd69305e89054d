package forkguard_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/loghistory"
	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/storage"
	"holdfast/fsm/wire"
)

// The follower of these tests has entries 1 to 3 of term 2 and entries 4 to 6 of term 5. Entries 1 to 5 are committed.
var (
	second = loghistory.Epoch{Term: 2, First: 1, Stamp: 1000}
	fifth  = loghistory.Epoch{Term: 5, First: 4, Stamp: 2000}
)

func entryOf(e loghistory.Epoch, index uint64) *raft.Log {
	entry := &raft.Log{Index: index, Term: e.Term, Type: raft.LogCommand, AppendedAt: time.Unix(0, e.Stamp)}
	if index == e.First {
		entry.Type = raft.LogNoop
	}
	return entry
}

func store(t *testing.T, r *parttest.Rig, entries ...*raft.Log) {
	t.Helper()
	if err := r.Dir.Storage.Log.StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
}

func atFollower(t *testing.T, test func(*testing.T, *parttest.Rig)) {
	parttest.Run(t, 3, func(t *testing.T, r *parttest.Rig) {
		store(t, r, entryOf(second, 1), entryOf(second, 2), entryOf(second, 3), entryOf(fifth, 4), entryOf(fifth, 5), entryOf(fifth, 6))
		r.Dir.Storage.TrackCommit(func() uint64 { return 5 })
		r.Elect("", 5)
		test(t, r)
	})
}

// historyField encodes the history of a leader that has just begun the last of these epochs.
func historyField(epochs ...loghistory.Epoch) []byte {
	e := wire.Encoder{Buf: []byte{0}}
	loghistory.History{Epochs: epochs, Last: epochs[len(epochs)-1].First}.Encode(&e)
	return e.Buf
}

func appendFrom(leader string, term uint64, field []byte, entries ...*raft.Log) *raft.AppendEntriesRequest {
	request := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte(leader)}, Term: term, Entries: entries}
	*forkguard.HistoryField(request) = field
	return request
}

func snapshotFrom(leader string, field []byte, lastIndex, lastTerm uint64) *raft.InstallSnapshotRequest {
	return &raft.InstallSnapshotRequest{
		RPCHeader: raft.RPCHeader{ID: []byte(leader)}, Term: 7, Leader: field, LastLogIndex: lastIndex, LastLogTerm: lastTerm,
	}
}

// seventhAt returns the epoch of term 7, if that begins at an index.
func seventhAt(first uint64) loghistory.Epoch {
	return loghistory.Epoch{Term: 7, First: first, Stamp: 3000}
}

func TestLeaderNeedsAllCommittedEntries(t *testing.T) {
	complete := historyField(second, fifth, seventhAt(7))
	forked := historyField(second, seventhAt(4))
	fifthAgain := loghistory.Epoch{Term: 5, First: 4, Stamp: 2001}
	for _, c := range []struct {
		name    string
		request any
		refused bool
	}{
		{"it has the whole log", appendFrom("n2", 7, complete), false},
		{"it lacks only an uncommitted entry", appendFrom("n2", 7, historyField(second, fifth, seventhAt(6))), false},
		{"it lacks the last committed entry", appendFrom("n2", 7, historyField(second, fifth, seventhAt(5))), true},
		{"it lacks a whole term", appendFrom("n2", 7, forked), true},
		{"its term 5 had another leader", appendFrom("n2", 7, historyField(second, fifthAgain, seventhAt(7))), true},
		{"raft will refuse it for its term", appendFrom("n2", 3, historyField(second, loghistory.Epoch{Term: 3, First: 4, Stamp: 1500})), false},
		{"it sends no history, and repeats a committed entry", appendFrom("n2", 7, nil, entryOf(fifth, 5)), false},
		{"it sends no history, and replaces an uncommitted entry", appendFrom("n2", 7, nil, entryOf(seventhAt(6), 6)), false},
		{"it sends no history, and replaces a committed entry", appendFrom("n2", 7, nil, entryOf(seventhAt(5), 5)), true},
		{"it sends no history, and another entry of the same term", appendFrom("n2", 7, nil, entryOf(fifthAgain, 5)), true},
		{"its history fits, but its entry does not", appendFrom("n2", 7, complete, entryOf(fifthAgain, 5)), true},
		{"its snapshot continues the log", snapshotFrom("n2", complete, 7, 7), false},
		{"its snapshot has a forked history", snapshotFrom("n2", forked, 9, 7), true},
		{"its snapshot ends in a term before a committed entry's", snapshotFrom("n2", []byte("10.0.0.2:17000"), 9, 2), true},
		{"it only asks for a vote", &raft.RequestVoteRequest{Term: 7}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			atFollower(t, func(t *testing.T, r *parttest.Rig) {
				err := r.Forks.CheckLeader(c.request)
				if (err != nil) != c.refused {
					t.Fatalf("got %v, want refused = %v", err, c.refused)
				}
				if r.Forks.Forked() != err || r.Forks.Refuses("n2") != c.refused || r.Forks.Refuses("n3") {
					t.Errorf("after %v, the guard reports %v", err, r.Forks.Forked())
				}
				if c.refused && !(errors.Is(err, storage.ErrCommitted) && strings.Contains(err.Error(), "not following n2, the leader of term 7")) {
					t.Errorf("the refusal does not name the leader and the cause: %v", err)
				}
			})
		})
	}
}

// A request without a history, such as a heartbeat, must not make the node follow a leader that it has refused.
func TestRefusalLastsUntilAnotherLeaderIsAccepted(t *testing.T) {
	atFollower(t, func(t *testing.T, r *parttest.Rig) {
		refusal := r.Forks.CheckLeader(appendFrom("n2", 7, historyField(second, seventhAt(4))))
		if refusal == nil {
			t.Fatal("a leader with a forked log was accepted")
		}
		if err := r.Forks.CheckLeader(appendFrom("n2", 7, nil)); err != refusal {
			t.Errorf("its next heartbeat: got %v, want the refusal", err)
		}
		if err := r.Forks.CheckLeader(appendFrom("n3", 4, nil)); err != nil || !r.Forks.Refuses("n2") {
			t.Errorf("a late request of a deposed leader got %v, and left the refusal at %v", err, r.Forks.Forked())
		}
		eighth := loghistory.Epoch{Term: 8, First: 7, Stamp: 4000}
		if err := r.Forks.CheckLeader(appendFrom("n3", 8, historyField(second, fifth, eighth))); err != nil {
			t.Errorf("a leader with the whole log: %v", err)
		}
		if err := r.Forks.Forked(); err != nil || r.Forks.Refuses("n2") {
			t.Errorf("the node follows n3, but still reports %v", err)
		}
	})
}

func TestLeaderReportsNoEarlierRefusal(t *testing.T) {
	atFollower(t, func(t *testing.T, r *parttest.Rig) {
		if r.Forks.CheckLeader(appendFrom("n2", 7, historyField(second, seventhAt(4)))) == nil {
			t.Fatal("a leader with a forked log was accepted")
		}
		r.Elect("n1", 8)
		if err := r.Forks.Forked(); err != nil {
			t.Errorf("got %v, want nil", err)
		}
	})
}

// A new leader sends heartbeats before it has written its no-op entry, so its first history has no stamp for that term.
func TestSentHistoryIncludesTheLeadersTerm(t *testing.T) {
	atFollower(t, func(t *testing.T, r *parttest.Rig) {
		want := func(last loghistory.Epoch, wantComplete bool) {
			t.Helper()
			field, complete := forkguard.EncodeHistory(r.Dir.Storage, 7)
			got, sent := forkguard.DecodeHistory(field)
			if !sent || complete != wantComplete || got.Last != 7 || !slices.Equal(got.Epochs, []loghistory.Epoch{second, fifth, last}) {
				t.Errorf("got %+v, complete = %v; want it to end with %+v, complete = %v", got, complete, last, wantComplete)
			}
		}
		want(loghistory.Epoch{Term: 7, First: 7}, false)
		store(t, r, entryOf(seventhAt(7), 7))
		want(seventhAt(7), true)
	})
}

func TestOtherFieldsAreNoHistory(t *testing.T) {
	whole := historyField(second, fifth)
	fields := [][]byte{[]byte("10.0.0.2:17000"), whole[1:], historyField(fifth, second)}
	for length := range len(whole) {
		fields = append(fields, whole[:length])
	}
	for _, field := range fields {
		if got, sent := forkguard.DecodeHistory(field); sent {
			t.Errorf("%q was read as the history %+v", field, got)
		}
	}
}
