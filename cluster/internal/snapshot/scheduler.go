// Package snapshot decides when raft takes a snapshot and how much of the log it keeps, and writes the snapshot without
// delaying clients.
package snapshot

import (
	"errors"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/tick"
	"holdfast/fsm"
)

// Scheduler makes raft take a snapshot whenever enough has been written to the log. This limits the
// size of the log and the time of a restart.
type Scheduler struct {
	Deps

	snapshotMu base.Mutex                    // held while a snapshot is taken or installed, so that only one runs at a time
	keepFrom   atomic.Pointer[func() uint64] // callback set by KeepLog; nil if there is none
	// claimed is set while this node claims its turn among the nodes to take a snapshot: see claimTurn.
	claimed       atomic.Bool
	logged        atomic.Int64  // total size in bytes of the entries applied since the start
	effort        atomic.Int64  // total replay cost of those entries, in bytes; at least their size
	entries       atomic.Int64  // number of those entries
	used          atomic.Int64  // memory that the keys took at the last check, in bytes
	memoryShare   atomic.Int64  // bytes of its host's memory that this node may use; 0 if unknown
	holdsSnapshot atomic.Bool   // whether a snapshot is being written, and keeps old values in memory
	pauseLeft     time.Duration // unused part of maxApplyPause; only the goroutine that applies entries uses it

	mu sync.Mutex

	// The next five fields describe the newest snapshot, and are guarded by mu.
	last           time.Time // when the newest snapshot was taken
	index          uint64    // index of the last entry in the newest snapshot
	size           int64     // size of the newest snapshot in bytes
	usedAtSnapshot int64     // memory that the keys took at the time, in bytes
	logAtSnapshot  logTotals // the totals when the newest snapshot was taken

	// The next four fields describe the latest attempt to take a snapshot, and are guarded by mu.
	saving  bool
	began   time.Time
	took    time.Duration
	lastErr error

	saves int // number of snapshots taken since the node started

	positions []logPosition // samples of the log's growth, oldest first: see trailing
}

// Deps holds the dependencies and settings of a Scheduler.
type Deps struct {
	*base.Env
	Dir     *datadir.Dir
	Bus     *bus.Bus
	Peers   *bus.Peers
	Group   *consensus.Group
	Replica *replica.Replica
	Machine *fsm.Machine

	// The fields below are settings that cluster.Config documents.
	SnapshotBytes int64
	MemoryShort   func() bool
	TrailingLogs  uint64
}

// New returns a Scheduler, and registers its RPC handler with the bus.
func New(deps Deps) *Scheduler {
	s := &Scheduler{Deps: deps, snapshotMu: base.NewMutex()}
	s.Bus.Register(rpc.Snapshotting, bus.Inline, s.handleSnapshotting)
	return s
}

// Start starts the goroutine that takes a snapshot whenever one is due.
func (s *Scheduler) Start() {
	s.load()
	go s.run()
}

// NoteApplied counts an applied entry of the given size toward the next snapshot. effort is the cost of replaying the
// entry after a restart, expressed in bytes of log.
func (s *Scheduler) NoteApplied(bytes, effort int) {
	s.logged.Add(int64(bytes))
	s.effort.Add(int64(effort))
	s.entries.Add(1)
}

// logTotals holds the values of the Scheduler's counters of the same names at one moment.
type logTotals struct{ logged, effort, entries int64 }

func (s *Scheduler) totals() logTotals {
	return logTotals{s.logged.Load(), s.effort.Load(), s.entries.Load()}
}

// SetMemory records how many bytes of memory this node may use.
func (s *Scheduler) SetMemory(bytes int64) { s.memoryShare.Store(bytes) }

// Installing calls install, which installs the leader's snapshot, while this node takes no snapshot itself. It does
// nothing if the node closes first. install must call stored once the leader's snapshot is on disk.
func (s *Scheduler) Installing(install func(stored func())) {
	select {
	case s.snapshotMu <- struct{}{}:
		defer s.snapshotMu.Unlock()
		install(s.installed)
	case <-s.Ctx.Done():
	}
}

// installed records that the leader's snapshot has replaced this node's log.
func (s *Scheduler) installed() {
	s.load()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logAtSnapshot = s.totals()
}

// Report describes the newest snapshot, and the latest attempt to take one.
type Report struct {
	Index uint64
	Taken time.Time
	Saves int // number of snapshots taken since the node started

	Saving bool
	Began  time.Time
	Took   time.Duration
	Err    error
}

// Report returns the current status of snapshots, without waiting for one that is in progress.
func (s *Scheduler) Report() Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Report{Index: s.index, Taken: s.last, Saves: s.saves, Saving: s.saving, Began: s.began, Took: s.took, Err: s.lastErr}
}

const snapshotInterval = 200 * time.Millisecond

func (s *Scheduler) run() {
	wait := time.Duration(0)
	for {
		select {
		case <-tick.Next(snapshotInterval):
		case <-s.Ctx.Done():
			return
		}
		s.notePosition()
		s.used.Store(s.Machine.Memory().Used)
		wait -= snapshotInterval
		if wait > 0 || !s.due() || s.Replica.Quarantined() {
			continue
		}
		if s.needsTurn() && !s.claimTurn() {
			continue
		}
		start := time.Now()
		err := s.Save()
		s.claimed.Store(false)
		if err != nil {
			s.Log.Error("snapshot", "error", err)
			wait = 10 * time.Second // back off, since an early retry does not help on a full disk
			continue
		}
		s.mu.Lock()
		s.Log.Info("snapshot taken", "index", s.index, "bytes", s.size, "duration", time.Since(start))
		s.mu.Unlock()
	}
}

// due reports whether it is time for a snapshot. A node that is behind catches up first, unless its log would grow to
// twice the usual size. If a snapshot is damaged, a new one is due at once, because the damaged one cannot be sent to
// other nodes.
func (s *Scheduler) due() bool {
	if s.Dir.Storage.SnapshotDamaged() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Replica.Behind(s.Machine.Index()) {
		return s.logHasGrown(2)
	}
	return s.logHasGrown(1)
}

// logFactor is the intended ratio of the log written between two snapshots to the size of a snapshot. With it,
// snapshots are a fifth of what the disk has to write (Ongaro, "Consensus: Bridging Theory and Practice", section
// 5.1.2).
const logFactor = 4

// minEntryBytes is the least that the log's entries count for on average, so that short ones cannot pile up in millions.
// Entries are short when clients write one at a time, and the disk then writes a block of 4 KiB for each, so snapshots
// still keep to logFactor. The batches of a busy node are longer, and bring no snapshot sooner.
const minEntryBytes = 4 << 10 / logFactor

// logHasGrown reports whether the log since the last snapshot has reached the given multiple of the size at which the
// next one is due. The caller holds mu. Two conditions must hold:
//
//  1. The cost of replaying the log has reached logFactor times the size of the last snapshot. That threshold is kept
//     between once and logFactor times SnapshotBytes, because a restart has to replay the log, and is then capped by
//     withinMemory.
//  2. The log is as large as the next snapshot, so that snapshots write no more than clients do, however many keys
//     there are. Entries that are slow, such as scripts, could then take hours to replay, so logFactor times that size
//     in replay cost is enough too. So is that size in entries of minEntryBytes.
func (s *Scheduler) logHasGrown(times int64) bool {
	now, then := s.totals(), s.logAtSnapshot
	logged, effort, entries := now.logged-then.logged, now.effort-then.effort, now.entries-then.entries
	least := s.withinMemory(max(s.SnapshotBytes, logFactor*min(s.size, s.SnapshotBytes)))
	return effort >= times*least && max(logged, effort/logFactor, entries*minEntryBytes) >= times*s.nextSize()
}

// nextSize estimates the size of the next snapshot in bytes, from the last one and the growth of the keys since. A
// small snapshot is cheap and a poor sample, so its growth is ignored. The caller holds mu.
func (s *Scheduler) nextSize() int64 {
	growth := s.used.Load() - s.usedAtSnapshot
	if s.size < largeSnapshot || growth <= 0 {
		return s.size
	}
	return s.size + int64(float64(growth)*min(1, float64(s.size)/float64(s.usedAtSnapshot)))
}

// withinMemory caps a size of the log, in bytes, at an eighth of this node's memory. A host with little memory tends to
// have a small and slow disk too.
func (s *Scheduler) withinMemory(bytes int64) int64 {
	if share := s.memoryShare.Load(); share > 0 {
		return min(bytes, share/8)
	}
	return bytes
}

// Save takes a snapshot and returns when it is on disk.
func (s *Scheduler) Save() error {
	r := s.Group.Raft()
	if r == nil {
		return base.ErrNotFormed
	}
	if s.Replica.Quarantined() {
		return base.ErrDiverged
	}
	s.snapshotMu.Lock()
	defer s.snapshotMu.Unlock()
	totals := s.totals()
	if err := s.setTrailing(r); err != nil {
		return err
	}
	s.mu.Lock()
	s.saving, s.began = true, time.Now()
	s.mu.Unlock()

	err := takeSnapshot(r)
	s.mu.Lock()
	s.saving, s.lastErr = false, err
	s.took = time.Since(s.began)
	if err == nil {
		s.saves++
		s.logAtSnapshot, s.last = totals, time.Now()
	}
	s.mu.Unlock()
	s.load()
	return err
}

// takeSnapshot makes raft take a snapshot. It also succeeds if the newest snapshot already contains every applied
// entry.
func takeSnapshot(r consensus.Raft) error {
	for tries := 1; ; tries++ {
		err := r.Snapshot().Error()
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return nil
		}
		// Retry while raft refuses the snapshot because the state machine has yet to see a membership change that was
		// just committed. Raft does not export that error, so match its text.
		if err == nil || !strings.HasPrefix(err.Error(), "cannot take snapshot now") || tries > 100 {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// load reads the index and size of the newest snapshot from the disk, and its time if that is not known yet.
func (s *Scheduler) load() {
	list, err := s.Dir.Storage.Snapshots.List()
	if err != nil || len(list) == 0 {
		return
	}
	used := s.Machine.Memory().Used
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.index != list[0].Index {
		s.index, s.size, s.usedAtSnapshot = list[0].Index, list[0].Size, used
	}
	if s.last.IsZero() {
		// A snapshot's id has the form term-index-milliseconds, which gives its time.
		if parts := strings.Split(list[0].ID, "-"); len(parts) == 3 {
			if ms, err := strconv.ParseInt(parts[2], 10, 64); err == nil {
				s.last = time.UnixMilli(ms)
			}
		}
	}
}
