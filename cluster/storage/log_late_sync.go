package storage

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// lateSync lets a leader write an entry to its own disk while it sends the entry to the followers.
// hashicorp/raft writes first and sends afterwards, so that a client waits for two disks, one after
// the other. Here, StoreLogs returns before the fsync of a batch has ended. Raft then counts the
// leader's copy too early: an entry may be committed when only one follower has it on disk. That is
// safe because of six rules:
//
//  1. Only commands are synced late: see permit. Raft acts on the other entries as soon as they are
//     committed, without asking the state machine. So a new leader's first entry is synced at once,
//     and with it all of its log before.
//  2. The leader applies an entry after its own fsync of it. Then a majority has it, and only then
//     anybody gets a reply or sees the result. A follower may be first, if it is offered the commit after that fsync.
//  3. The leader tells nobody of a commit beyond what is on its disk. A follower would apply it.
//  4. A node answers no request of another node during a late fsync. It may lead no longer, and
//     would confirm to the new leader an entry that a power cut can still take away.
//  5. Nothing else is written to the log during a late fsync: not the next batch, not the list of
//     segments. After a power cut, only the last batch may be incomplete.
//  6. If a late fsync fails, the node ends: raft takes the entry for stored.
//
// Rules 2, 3 and 4 are kept by package cluster, which asks Storage.WaitDurable and Storage.Durable.
type lateSync struct {
	leads  func() bool // whether raft writes as the leader; nil: nothing is synced late
	health *Health
	turn   chan struct{} // a mutex: held while the log is written, until the fsync has ended
	begun  chan File     // to run

	// Used by the holder of turn.
	permitted uint64 // the first entry of the batch that may be synced late; 0: none may
	file      File   // where the batch is, if its fsync is to be late

	under atomic.Uint64 // the first entry of the batch that is not durable yet; 0: all are

	mu    sync.Mutex
	ended sync.Cond // a late fsync has ended
	err   error     // why one has failed
}

func newLateSync(health *Health) *lateSync {
	l := &lateSync{health: health, turn: make(chan struct{}, 1), begun: make(chan File, 1)}
	l.ended.L = &l.mu
	return l
}

// lock begins a change of the log. It fails if a late fsync has failed.
func (l *lateSync) lock() error {
	l.turn <- struct{}{}
	err := l.wait(math.MaxUint64)
	if err != nil {
		l.unlock()
	}
	return err
}

func (l *lateSync) unlock() { <-l.turn }

func (l *lateSync) leading() bool { return l.leads != nil && l.leads() }

// permit says that the next batch may be synced late, if that is so. This does not count as an
// fsync under way. raft-wal may have to finish a segment before it writes the batch, and would wait
// for ever.
func (l *lateSync) permit(batch []*raft.Log) {
	l.permitted = 0
	if !l.leading() {
		return
	}
	for _, entry := range batch {
		if entry.Type != raft.LogCommand {
			return
		}
	}
	l.permitted = batch[0].Index
}

// sync is called by raft-wal at the end of a batch.
func (l *lateSync) sync(file File) error {
	if l.permitted == 0 {
		return file.Datasync()
	}
	l.under.Store(l.permitted)
	l.file = file
	return nil
}

// begin starts the late fsync of the batch that was just written. It returns false if there is none
// to do. Otherwise the fsync ends the write: the caller must not.
func (l *lateSync) begin() bool {
	file := l.file
	l.permitted, l.file = 0, nil
	if file == nil {
		return false
	}
	l.begun <- file
	return true
}

func (l *lateSync) run() {
	for file := range l.begun {
		err := file.Datasync()
		l.mu.Lock()
		if err == nil {
			l.under.Store(0)
		} else {
			l.err = fmt.Errorf("fsync failed for an entry that followers may already hold: %w", err)
		}
		l.mu.Unlock()
		l.ended.Broadcast()
		l.health.end(err)
		if err != nil {
			l.health.Fatal(l.err)
		}
		l.unlock()
	}
}

// durable returns the index up to which entries are on the disk for certain.
func (l *lateSync) durable() uint64 { return l.under.Load() - 1 } // without a late fsync: math.MaxUint64

// wait returns when the entries up to an index are on the disk. It fails if they will never be.
func (l *lateSync) wait(index uint64) error {
	if index <= l.durable() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for index > l.durable() && l.err == nil {
		l.ended.Wait()
	}
	return l.err
}

// Close waits for the last fsync.
func (l *lateSync) Close() error {
	l.turn <- struct{}{}
	l.leads = nil
	close(l.begun)
	l.unlock()
	return nil
}

// SyncLate allows the log to return before an fsync has ended, while leads returns true: see
// lateSync. It must be called before raft uses the log.
func (s *Storage) SyncLate(leads func() bool) {
	s.late.leads = leads
	go s.late.run()
}

// Durable returns the index up to which all entries of the log are on the disk. It is
// math.MaxUint64 if no fsync is late.
func (s *Storage) Durable() uint64 { return s.late.durable() }

// WaitDurable returns when all entries up to an index are on the disk, or math.MaxUint64 for the
// whole log. After an error they never will be, and the node ends.
func (s *Storage) WaitDurable(index uint64) error { return s.late.wait(index) }
