package storage

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// lateSync lets a leader write an entry to its own disk while it sends the entry to the followers. hashicorp/raft
// writes first and sends afterwards, so that a client waits for two disks, one after the other. With lateSync, the
// leader's StoreLogs returns before the fsync of its batch of entries has finished (a late fsync). Raft then counts the
// leader's copy too early: an entry may count as committed although it is on one disk fewer than a majority. That is
// safe because of six rules:
//
//  1. Only commands are synced late: see permit. Raft acts on the other kinds of entries as soon as they are committed,
//     without asking the state machine. A new leader's first entry, a no-op, is therefore synced at once, and with it
//     all earlier entries of its log.
//  2. The leader applies an entry only after its own fsync of the entry. A majority then really has the entry, and no
//     client gets a reply or sees the result before. A follower may apply it first, if the leader sends it a commit
//     offer (see package offer) after that fsync.
//  3. The leader announces no commit index beyond what is on its own disk. A follower would otherwise apply an entry
//     that no majority has stored.
//  4. During a late fsync, a node answers no Raft request of another node except heartbeats, which confirm no entry.
//     The node may have lost leadership, and would otherwise confirm to the new leader an entry that a power cut can
//     still take away.
//  5. Nothing else is written to the log during a late fsync: neither the next batch nor the list of segments. After a
//     power cut, only the last batch can thus be incomplete.
//  6. If a late fsync fails, the node stops, because Raft already considers the entry stored.
//
// Rules 2, 3 and 4 are enforced by packages apply and offer (rule 2) and transport (3 and 4), which call
// Storage.WaitDurable and Storage.Durable. TestSyncedLate, TestOneWriteAtATime and, in package cluster,
// TestLeaderSyncsLate guard the rules. See docs/internals/storage.md#parallel-fsync.
type lateSync struct {
	leads     func() bool // reports whether Raft writes as the leader; if nil, nothing is synced late
	health    *Health
	writeLock chan struct{} // a mutex, held from the start of a write to the log until its fsync has finished
	begun     chan File     // passes the file that needs a late fsync to the goroutine run

	// permitted and file are guarded by writeLock.
	permitted uint64 // first log index of the batch being written if it may be synced late; otherwise 0
	file      File   // the segment file whose fsync was postponed for the batch being written; otherwise nil

	firstUnsynced atomic.Uint64 // first log index of the batch that is not durable yet; 0 if all entries are durable

	mu    sync.Mutex
	ended sync.Cond // signalled when a late fsync has finished
	err   error     // why a late fsync has failed; nil if none has
}

func newLateSync(health *Health) *lateSync {
	l := &lateSync{health: health, writeLock: make(chan struct{}, 1), begun: make(chan File, 1)}
	l.ended.L = &l.mu
	return l
}

// lock acquires the right to change the log, and so waits for a running late fsync. It fails, without holding the lock,
// if a late fsync has ever failed.
func (l *lateSync) lock() error {
	l.writeLock <- struct{}{}
	err := l.wait(math.MaxUint64)
	if err != nil {
		l.unlock()
	}
	return err
}

func (l *lateSync) unlock() { <-l.writeLock }

func (l *lateSync) leading() bool { return l.leads != nil && l.leads() }

// permit allows a late fsync for the batch that is about to be written, if this node leads and the batch has only
// commands. The batch does not yet count as unsynced, because raft-wal may have to finish a segment before it writes
// the batch, and would then wait for the batch's fsync forever.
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

// sync is the fsync that raft-wal requests at the end of a batch. If permit has allowed a late fsync, sync only records
// the file for begin, and returns at once.
func (l *lateSync) sync(file File) error {
	if l.permitted == 0 {
		return file.Datasync()
	}
	l.firstUnsynced.Store(l.permitted)
	l.file = file
	return nil
}

// begin starts the late fsync of the batch that was just written, or returns false if there is none to do. If it
// returns true, the fsync's goroutine releases lateSync.writeLock and reports the end of the write to Health.end, and
// the caller must do neither.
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
			l.firstUnsynced.Store(0)
		} else {
			l.err = fmt.Errorf("fsync failed for an entry that followers may already hold: %w", err)
		}
		l.mu.Unlock()
		l.ended.Broadcast()
		l.health.end(err)
		if err != nil {
			l.health.fail(l.err)
		}
		l.unlock()
	}
}

// durable returns the log index up to which entries are certainly on disk, or math.MaxUint64 if no late fsync is
// pending.
func (l *lateSync) durable() uint64 { return l.firstUnsynced.Load() - 1 }

// wait blocks until the log entries up to an index are on disk. It returns an error if a late fsync has failed, so that
// they never will be.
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

// Close waits for the last late fsync, and stops the goroutine that runs them.
func (l *lateSync) Close() error {
	l.writeLock <- struct{}{}
	l.leads = nil
	close(l.begun)
	l.unlock()
	return nil
}

// SyncLate allows writes to the log to return before their fsync has finished, as long as leads returns true: see
// lateSync. It must be called before Raft uses the log.
func (s *Storage) SyncLate(leads func() bool) {
	s.late.leads = leads
	go s.late.run()
}

// Durable returns the index up to which all entries of the log are on disk. It returns math.MaxUint64 if no late fsync
// is pending (see lateSync).
func (s *Storage) Durable() uint64 { return s.late.durable() }

// WaitDurable blocks until all log entries up to an index are on disk; pass math.MaxUint64 for the whole log. An error
// means that a late fsync has failed, so the entries will never be durable, and the node stops.
func (s *Storage) WaitDurable(index uint64) error { return s.late.wait(index) }
