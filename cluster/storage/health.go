package storage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Health tracks the condition of a node's disk by observing the writes to the log: how long they take, and whether the
// disk is full, stalled or gone. Its methods are safe for concurrent use.
type Health struct {
	Latency    func(event string, since time.Time) // called after each write to the log, with the time when it began
	Fatal      func(error)                         // if not nil, called once with the result of Failure
	StallAfter time.Duration                       // a log write that takes longer than this counts as stalled

	dir     string                // the data directory, for messages
	failure atomic.Pointer[error] // the result of Failure

	mu         sync.Mutex
	diskErr    error               // why the disk accepts no writes; nil if it does
	gone       error               // non-nil while the data directory is deleted, moved or replaced: see Gone
	allowance  int                 // bytes that the log still accepts in spite of diskErr: see allow
	writeBegan time.Time           // when the write in progress began; zero if there is none
	writes     uint64              // number of log writes that have ended
	recent     [recentWrites]write // ring buffer of the most recent log writes
}

// The errors of Health.Unfit wrap one of these, unless the disk rejects writes for another reason.
var (
	ErrFull    = errors.New("the disk is full")
	ErrStalled = errors.New("the disk has stalled")
	ErrGone    = errors.New("the data directory was deleted, moved or replaced")
)

type write struct {
	ended time.Time
	took  time.Duration
}

const (
	recentWrites = 15
	recentFor    = 5 * time.Second // how long a finished write counts as a sample of the disk's speed
)

// begin is called before each write to the log, with the write's size. An error means that the write must not be
// attempted.
//
// A leader whose directory is gone proposes nothing new, but may finish the writes in flight. Raft would otherwise step
// down, and if no majority can vote, nobody could read or back up the keys any more.
func (h *Health) begin(bytes int, leading bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.gone != nil && !leading {
		return h.gone
	}
	if h.diskErr != nil {
		h.allowance -= bytes
		if h.allowance < 0 {
			return h.diskErr
		}
	}
	h.writeBegan = time.Now()
	return nil
}

// end is called when the write announced by begin is on disk, or has failed with err. After an operating system error,
// the log refuses further writes: see Refuse.
func (h *Health) end(err error) {
	h.mu.Lock()
	began := h.writeBegan
	h.writeBegan = time.Time{}
	h.recent[h.writes%recentWrites] = write{time.Now(), time.Since(began)}
	h.writes++
	h.mu.Unlock()
	h.Latency("aof-fsync-always", began)
	var errno syscall.Errno
	if errors.As(err, &errno) {
		h.Refuse(err)
	}
}

// Failure returns the disk error after which the storage cannot continue without a restart, or nil. Stopping the node
// takes a while. Meanwhile the storage changes neither the log nor the term or the vote, and the node must apply no
// entry.
func (h *Health) Failure() error {
	if failure := h.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

// fail records err as the Failure and stops the node, unless there was an earlier one. It returns the Failure.
func (h *Health) fail(err error) error {
	err = diskError{h.dir, err}
	if h.failure.CompareAndSwap(nil, &err) && h.Fatal != nil {
		h.Fatal(err)
	}
	return h.Failure()
}

// Refuse records err as the disk's fault, and makes the log accept nothing until a check finds that the disk has room
// again.
func (h *Health) Refuse(err error) {
	h.setDiskErr(err)
	h.allow(0)
}

// allow sets how many bytes the log still accepts while the disk counts as full. A full disk is noticed early, when the
// log begins a segment and there is no room for the next one. The current segment then still has room for the entries
// in flight, and for the few that do not come from clients. Refusing those would make a leader step down, as Raft does
// when it cannot write to its own log.
func (h *Health) allow(bytes int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.allowance = bytes
}

// setDiskErr records why the disk accepts no writes. A nil error records that it accepts them again.
func (h *Health) setDiskErr(err error) {
	switch {
	case noRoom(err):
		err = fmt.Errorf("%w: %w", ErrFull, err)
	case err != nil:
		err = fmt.Errorf("the disk rejects writes: %w", err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.diskErr = err
}

// IsFull reports whether the disk accepts no writes: it is full, it fails for another reason, or the data directory is
// gone.
func (h *Health) IsFull() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.diskErr != nil || h.gone != nil
}

// Gone returns an error while the node's files are not in its data directory: see CheckPresence. The
// node then acknowledges no entry, grants no vote, and creates no file.
func (h *Health) Gone() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.gone
}

func (h *Health) setGone(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.gone = err
}

// Stalled returns the sequence number of the log write in progress, and how long it has taken so far, if that exceeds
// StallAfter. Both results are 0 if no write is stalled.
func (h *Health) Stalled() (number uint64, d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.writeBegan.IsZero() || time.Since(h.writeBegan) <= h.StallAfter {
		return 0, 0
	}
	return h.writes + 1, time.Since(h.writeBegan)
}

// Unfit returns why the disk makes this node unfit to lead, or nil if the disk is healthy.
func (h *Health) Unfit() error {
	if _, d := h.Stalled(); d > 0 {
		return fmt.Errorf("%w: a write to the log has taken %v so far", ErrStalled, d.Round(time.Millisecond))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return cmp.Or(h.gone, h.diskErr)
}

// TypicalWrite returns the median duration of the last 15 writes to the log, or 0 if there were fewer in the last 5 s.
func (h *Health) TypicalWrite() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	median, count := h.medianWrite(recentFor)
	if count < recentWrites {
		return 0
	}
	return median
}

// medianWrite returns the median duration and the number of the remembered log writes that ended at most the given time
// ago. The caller holds mu.
func (h *Health) medianWrite(within time.Duration) (median time.Duration, count int) {
	var took []time.Duration
	for _, w := range h.recent {
		if time.Since(w.ended) <= within {
			took = append(took, w.took)
		}
	}
	if len(took) == 0 {
		return 0, 0
	}
	slices.Sort(took)
	return took[len(took)/2], len(took)
}

// LatestWrites returns the median duration of the log writes of the last 2 s, or the duration so far of the write in
// progress if that is longer. Unlike TypicalWrite it needs only one write, because a very slow disk completes few. It
// returns 0 if there was none.
func (h *Health) LatestWrites() time.Duration {
	const latestFor = 2 * time.Second
	h.mu.Lock()
	defer h.mu.Unlock()
	takes, _ := h.medianWrite(latestFor)
	if h.writeBegan.IsZero() {
		return takes
	}
	return max(takes, time.Since(h.writeBegan))
}
