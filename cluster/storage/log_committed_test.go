package storage

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/loghistory"
	"holdfast/test/kit/need"
)

// modelLog does to a Storage what raft does, and keeps the whole log beside it.
type modelLog struct {
	*Storage
	t      *testing.T
	config Config

	whole                   loghistory.History
	term, commit            uint64
	snapshot, saved, stored uint64 // stored is what the storage must know to be committed
	complete, savedAll      bool   // the storage has had no reason to forget an epoch: now, and at the last record
}

func (m *modelLog) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *modelLog) open(fresh bool) {
	var err error
	m.Storage, err = openStorage(m.config, fresh)
	m.must(err)
	m.commit, m.stored = 0, max(m.saved, m.snapshot)
	m.TrackCommit(func() uint64 { return m.commit })
}

func (m *modelLog) append(elected bool) {
	entry := &raft.Log{Index: m.whole.Last + 1, Term: m.term, AppendedAt: time.Now()}
	if m.whole.Last++; elected || m.whole.Current().Term != m.term {
		m.term++
		entry.Term, entry.Type = m.term, raft.LogNoop
		m.whole = m.whole.Begin(loghistory.Epoch{Term: m.term, First: entry.Index, Stamp: entry.AppendedAt.UnixNano()})
	}
	m.must(m.Log.StoreLog(entry))
}

func (m *modelLog) takeSnapshot(index uint64) {
	sink, err := m.Snapshots.Create(1, index, m.whole.At(index).Epoch.Term, raft.Configuration{}, 1, nil)
	m.must(err)
	m.must(sink.Close())
	m.snapshot = index
}

// Whatever range is deleted, an entry that is known to be committed stays in the log or in a snapshot, also after restarts.
// The history never differs from that of the whole log, and is complete unless a crash has come between two records.
func TestCommittedEntriesStay(t *testing.T) {
	t.Parallel()
	seed := need.Seed(t)
	t.Log("seed", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	m := &modelLog{t: t, config: testConfig(t), complete: true, savedAll: true}
	m.open(true)
	defer func() { m.Close() }()
	m.append(true)
	for range need.Count(300, 3000) {
		first, _ := m.Log.FirstIndex()
		last := m.whole.Last
		switch step := dice.IntN(12); {
		case step < 4 || first == 0:
			m.append(step == 0)
		case step == 4:
			m.commit = m.stored + dice.Uint64N(last-m.stored+1)
			m.stored = m.commit
		case step == 5 && m.stored > m.snapshot:
			m.takeSnapshot(m.stored)
		case step == 6 && m.stored > m.saved:
			m.must(m.SaveCommitted())
			m.saved, m.savedAll = m.stored, m.complete
		case step == 7:
			m.must(m.Close())
			m.complete = m.savedAll && first <= m.saved+1
			m.open(false)
		case step == 8:
			m.must(m.CheckHistory(m.whole))
			m.complete = true
		case step > 8:
			from, to := first+dice.Uint64N(last-first+1), last
			if step == 9 {
				from, to = first, from
			}
			lost := from <= m.stored && (from > first || min(to, m.stored) > m.snapshot)
			if to < last && to > m.snapshot && !lost {
				continue // raft never leaves a gap after its snapshot
			}
			if err := m.Log.DeleteRange(from, to); errors.Is(err, ErrCommitted) != lost || err != nil && !lost {
				t.Fatalf("delete %d to %d of %d to %d, with %d committed and %d in a snapshot: %v", from, to, first, last, m.stored, m.snapshot, err)
			}
			if !lost && to == last {
				m.whole = m.whole.EndAt(max(from-1, m.stored))
				m.append(true)
			}
		}
		got, committed := m.History()
		if got.Last != m.whole.Last || committed.Index != m.stored || committed.Epoch.Term != m.whole.At(m.stored).Epoch.Term {
			t.Fatalf("the history is %v up to %v, want %v up to %d", got, committed, m.whole, m.stored)
		}
		for index := range got.Last + 1 {
			if p := got.At(index); p != m.whole.At(index) && (m.complete || p.Epoch.Term != 0) {
				t.Fatalf("the history has %v, want %v", p, m.whole.At(index))
			}
		}
	}
}

// newLongLog returns a log of 50 committed entries in term 1.
func newLongLog(t *testing.T) *modelLog {
	m := &modelLog{t: t, config: testConfig(t)}
	m.open(true)
	t.Cleanup(func() { m.Close() })
	for i := range 50 {
		m.append(i == 0)
	}
	m.commit = 50
	return m
}

// An earlier release has compacted the log beyond the first entry of its term. The term still exposes another history.
func TestHistoryWithoutEpochs(t *testing.T) {
	t.Parallel()
	m := newLongLog(t)
	m.takeSnapshot(40)
	m.must(m.Log.DeleteRange(1, 10))
	m.must(m.Close())
	m.open(false)
	m.commit = 50
	other := m.whole.EndAt(19).Begin(loghistory.Epoch{Term: 9, First: 20, Stamp: 7})
	for _, err := range []error{m.CheckHistory(other), m.CheckSnapshot(45, 9)} {
		if !errors.Is(err, ErrCommitted) {
			t.Errorf("a leader of another history gets %v", err)
		}
	}
	m.must(errors.Join(m.CheckHistory(m.whole), m.CheckSnapshot(45, 1), m.CheckSnapshot(60, 9)))
}

// While raft installs a snapshot the node still shows its peers what they have seen, and if raft cannot clear the log, what
// remains there does not count as committed.
func TestInstallation(t *testing.T) {
	t.Parallel()
	for _, cleared := range []bool{true, false} {
		m := newLongLog(t)
		m.commit = 30
		seen := m.whole.At(40)
		m.whole = m.whole.EndAt(40).Begin(loghistory.Epoch{Term: 2, First: 41, Stamp: 7}).EndAt(45)
		m.takeSnapshot(45)
		if cleared {
			m.must(m.Log.DeleteRange(1, 50))
		}
		if h, _ := m.History(); h.Lacks(seen) {
			t.Errorf("the history has shrunk to %v", h)
		}
		m.Installed(45, 2, m.whole)
		m.must(m.CheckEntries([]*raft.Log{{Index: 45, Term: 2}}))
	}
}

func TestDamagedRecordOfCommitted(t *testing.T) {
	t.Parallel()
	m := &modelLog{t: t, config: testConfig(t)}
	m.open(true)
	m.append(true)
	m.must(m.Close())
	m.must(os.WriteFile(filepath.Join(m.config.Dir, RaftDir, committedFile), []byte("{"), 0o600))
	m.open(false)
	defer m.Close()
	if got, _ := m.History(); got.Current() != m.whole.Current() {
		t.Errorf("the history is %v, want %v", got, m.whole)
	}
}
