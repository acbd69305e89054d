// Package snapshot decides when raft takes a snapshot and how much of the log stays, and writes the snapshot without
// holding clients up.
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

	turn          base.Mutex                    // held while a snapshot is taken or installed: one at a time
	keepFrom      atomic.Pointer[func() uint64] // see KeepLog
	claimed       atomic.Bool                   // see claimTurn
	effort        atomic.Int64                  // of all entries applied since the start, in bytes; it only grows
	memoryShare   atomic.Int64                  // this node's part of its host's memory; 0 if that is not known
	holdsSnapshot atomic.Bool                   // a snapshot is being written, and keeps old values in memory
	pauseLeft     time.Duration                 // of longestPause; only the goroutine that applies entries uses it

	mu sync.Mutex

	// The newest snapshot.
	last       time.Time // when it was taken
	index      uint64    // the last entry in it
	size       int64     // bytes
	effortThen int64     // effort when it was taken

	// The last try to take one.
	saving  bool
	began   time.Time
	took    time.Duration
	lastErr error

	saves int // snapshots taken since the start

	places []place // in the log, the oldest first: see trailing
}

// Deps is what a Scheduler is given.
type Deps struct {
	*base.Env
	Dir     *datadir.Dir
	Bus     *bus.Bus
	Peers   *bus.Peers
	Group   *consensus.Group
	Replica *replica.Replica
	Machine *fsm.Machine

	// Settings, which cluster.Config describes.
	SnapshotBytes int64
	MemoryShort   func() bool
	TrailingLogs  uint64
}

// New returns a Scheduler, and registers its messages with the bus.
func New(deps Deps) *Scheduler {
	s := &Scheduler{Deps: deps, turn: base.NewMutex()}
	s.Bus.Register(rpc.Snapshotting, bus.Inline, s.handleSnapshotting)
	return s
}

// Start begins to take snapshots.
func (s *Scheduler) Start() {
	s.load()
	go s.run()
}

// NoteApplied counts an entry towards the next snapshot. effort is what a start would spend on it, in bytes.
func (s *Scheduler) NoteApplied(effort int) { s.effort.Add(int64(effort)) }

// SetMemory records how many bytes of memory this node may use.
func (s *Scheduler) SetMemory(bytes int64) { s.memoryShare.Store(bytes) }

// Installing calls install while this node takes no snapshot itself, unless the node closes first. install calls
// stored once the leader's snapshot is on disk.
func (s *Scheduler) Installing(install func(stored func())) {
	select {
	case s.turn <- struct{}{}:
		defer s.turn.Unlock()
		install(s.load)
	case <-s.Ctx.Done():
	}
}

// Report describes the newest snapshot, and the last try to take one.
type Report struct {
	Index uint64
	Taken time.Time
	Saves int // since the start

	Saving bool
	Began  time.Time
	Took   time.Duration
	Err    error
}

// Report does not wait for a snapshot.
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
		s.notePlace()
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
			wait = 10 * time.Second // trying again soon does not help on a full disk
			continue
		}
		s.mu.Lock()
		s.Log.Info("snapshot taken", "index", s.index, "bytes", s.size, "duration", time.Since(start))
		s.mu.Unlock()
	}
}

// due reports whether it is time for a snapshot. A node that is behind catches up first, unless its
// log becomes twice as long by that. If a snapshot is damaged, another one is due at once: the
// damaged one cannot be sent to other nodes.
func (s *Scheduler) due() bool {
	if s.Dir.Storage.SnapshotDamaged() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	applied, enough := s.effort.Load()-s.effortThen, s.enough()
	if s.Replica.Behind(s.Machine.Index()) {
		enough *= 2
	}
	return applied >= enough
}

// logFactor is how many times as long as a snapshot the log after it should be. Then snapshots are a fifth of what the disk
// has to write (Ongaro, "Consensus: Bridging Theory and Practice", section 5.1.2).
const logFactor = 4

// enough returns after how many bytes of log the next snapshot is due. Of a large snapshot only SnapshotBytes count
// for logFactor, because a start has to apply that log.
func (s *Scheduler) enough() int64 {
	least := s.SnapshotBytes
	return s.withinMemory(max(least, s.size, logFactor*min(s.size, least)))
}

// withinMemory limits a length of the log. After a restart, what is in the log may be in memory beside the keys.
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
	s.turn.Lock()
	defer s.turn.Unlock()
	applied := s.effort.Load()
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
		s.effortThen, s.last = applied, time.Now()
	}
	s.mu.Unlock()
	s.load()
	return err
}

// takeSnapshot makes raft take a snapshot. It succeeds if the newest one already has everything.
func takeSnapshot(r consensus.Raft) error {
	for tries := 1; ; tries++ {
		err := r.Snapshot().Error()
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return nil
		}
		// Raft does not export this error. It lasts only until the state machine has heard of a
		// change of members that was just committed.
		if err == nil || !strings.HasPrefix(err.Error(), "cannot take snapshot now") || tries > 100 {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// load reads index and size of the newest snapshot from the disk.
func (s *Scheduler) load() {
	list, err := s.Dir.Storage.Snapshots.List()
	if err != nil || len(list) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index, s.size = list[0].Index, list[0].Size
	if s.last.IsZero() {
		// The id is term-index-milliseconds.
		if parts := strings.Split(list[0].ID, "-"); len(parts) == 3 {
			if ms, err := strconv.ParseInt(parts[2], 10, 64); err == nil {
				s.last = time.UnixMilli(ms)
			}
		}
	}
}
