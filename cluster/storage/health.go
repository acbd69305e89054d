package storage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Health is the condition of a node's disk, measured by the writes to the log.
type Health struct {
	Latency    func(event string, since time.Time) // called after each write to the log
	Fatal      func(error)                         // called when the log cannot continue without a restart
	StallAfter time.Duration                       // a write that takes longer has stalled

	mu         sync.Mutex
	diskErr    error               // why the disk takes no writes, nil if it does
	gone       error               // see Gone
	allowance  int                 // bytes that the log accepts in spite of diskErr: see allow
	writeBegan time.Time           // of the write in progress, zero if there is none
	writes     uint64              // how many have ended
	recent     [recentWrites]write // the last ones, in a ring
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
	recentFor    = 5 * time.Second // an older write says nothing about the disk now
)

// begin is called before each write. An error means that the write must not be tried.
//
// A leader whose directory is gone proposes nothing, but may finish what is on its way: raft would
// step down otherwise, and if no majority can vote, nobody could read or back up the keys any more.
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

// end is called when the write that has begun is on the disk, or has failed.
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

// Refuse makes the log accept nothing until a check finds that the disk has room again.
func (h *Health) Refuse(err error) {
	h.setDiskErr(err)
	h.allow(0)
}

// allow sets how many bytes the log still accepts when the disk is full. That is noticed early:
// when the log begins a segment and no room is left for the next one. The segment has room for
// entries that are already on their way, and for the few that do not come from clients. If these
// were refused, a leader would step down, as raft does when it cannot write to its own log.
func (h *Health) allow(bytes int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.allowance = bytes
}

// setDiskErr records why the disk takes no writes, or that it does: err is nil.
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

// noRoom reports whether an error means that a disk is full, or the user's quota is used up.
func noRoom(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// IsFull reports whether the disk is full or takes no writes for another reason.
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

// Stalled returns the number of the write that has stalled, and how long it has taken so far. Both
// are 0 if none has.
func (h *Health) Stalled() (number uint64, d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.writeBegan.IsZero() || time.Since(h.writeBegan) <= h.StallAfter {
		return 0, 0
	}
	return h.writes + 1, time.Since(h.writeBegan)
}

// Unfit returns why this node should not lead, nil if it may.
func (h *Health) Unfit() error {
	if _, d := h.Stalled(); d > 0 {
		return fmt.Errorf("%w: a write to the log has taken %v so far", ErrStalled, d.Round(time.Millisecond))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return cmp.Or(h.gone, h.diskErr)
}

// TypicalWrite is how long a write to the log takes: the median of the last ones, or 0 if there
// were few recently.
func (h *Health) TypicalWrite() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	median, count := h.medianWrite(recentFor)
	if count < recentWrites {
		return 0
	}
	return median
}

// medianWrite considers the writes that have ended within some time. It needs h.mu.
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

// LatestWrites is like TypicalWrite, but a single write of the last moments will do, as on a very slow disk it must. If the write in
// progress has taken longer so far, that counts.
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
