package repair

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"io"
	"sync"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// digests computes and keeps the hashes of this node's whole state at the most recent check entries of the log, which
// the nodes compare in a divergence check. When the node applies a check entry, digests takes an in-memory snapshot of
// the state, and hashes it in the background.
type digests struct {
	*Deps

	mu      sync.Mutex
	kept    []*digest     // digests of the most recent check entries, oldest first
	hashing bool          // a digest is being computed; check entries that are applied meanwhile get none
	last    time.Time     // when the last check entry was applied
	cost    time.Duration // estimated CPU time of the last digest
}

// digest is the hash of this node's state at a log index.
type digest struct {
	index uint64
	done  chan struct{} // closed once sum is final
	sum   string        // SHA-1 in hexadecimal; "" if the hashing was aborted

	sources []string // the state's sources at that index: see Provenance
}

const (
	keptDigests = 4

	// After each chunk of the snapshot, the hashing pauses for digestPauseFactor times as long as the chunk took, but
	// at most maxPause. Clients therefore compete for the CPU with at most one chunk at a time.
	digestPauseFactor = 9
	maxPause          = 50 * time.Millisecond

	// digestIntervalFactor is the minimum time between two digests, as a multiple of the last digest's CPU time. It
	// limits hashing to 1 % of a core.
	digestIntervalFactor = 100

	// maxWorkPerByte caps the time per byte of a chunk that counts as CPU time. A chunk that took longer has been
	// waiting for a processor.
	maxWorkPerByte = 100 * time.Nanosecond
)

var errNoDigest = errors.New("this node has no digest of that index")

// freeze takes the snapshot for a digest and starts hashing it, unless an earlier digest is still being computed. The
// caller holds the replica's lock, and has just applied the check entry at index.
func (d *digests) freeze(index uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = time.Now()
	if d.hashing {
		return
	}
	d.hashing = true
	if len(d.kept) == keptDigests {
		d.kept = append(d.kept[:0], d.kept[1:]...)
	}
	next := &digest{index: index, done: make(chan struct{}), sources: d.Provenance.sources()}
	d.kept = append(d.kept, next)
	go d.hash(d.Machine.Snapshot(), next)
}

func (d *digests) hash(s *fsm.Snapshot, result *digest) {
	defer s.Release()
	sum := sha1.New()
	paced := &pacedWriter{to: sum, pauseFactor: digestPauseFactor, closing: d.Ctx.Done(), began: time.Now(), stop: d.MemoryShort}
	_, err := s.WriteTo(paced)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		result.sum = hex.EncodeToString(sum.Sum(nil))
		d.cost = paced.worked
	}
	d.hashing = false
	close(result.done)
}

// at waits for the digest of the state at a log index, and returns it with the state's sources. It returns errNoDigest
// if that digest was skipped, aborted or already discarded.
func (d *digests) at(ctx context.Context, index uint64) (report, error) {
	if err := d.Replica.WaitSettled(ctx, index); err != nil {
		return report{}, err
	}
	found := d.find(index)
	if found == nil {
		return report{}, errNoDigest
	}
	select {
	case <-found.done:
		if found.sum == "" {
			return report{}, errNoDigest
		}
		return report{sum: found.sum, sources: found.sources}, nil
	case <-ctx.Done():
		return report{}, ctx.Err()
	}
}

// find returns the digest for a log index, which may be unfinished, or nil if there is none.
func (d *digests) find(index uint64) *digest {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, kept := range d.kept {
		if kept.index == index {
			return kept
		}
	}
	return nil
}

// due reports whether the next divergence check should start: no digest is being computed, and unless the check is
// urgent, the time since the last one is at least interval, and at least digestIntervalFactor times the CPU time of the
// last digest.
func (d *digests) due(interval time.Duration, urgent bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.hashing && (urgent || time.Since(d.last) >= max(interval, digestIntervalFactor*d.cost))
}

// pacedWriter is a writer that pauses after each chunk, so that other work on the machine does not wait long for the
// CPU.
type pacedWriter struct {
	to          io.Writer
	pauseFactor int // length of each pause as a multiple of the time that the chunk took; capped at maxPause
	closing     <-chan struct{}
	stop        func() bool   // optional; if it returns true, Write fails with errNoDigest
	began       time.Time     // when the work on the current chunk began
	worked      time.Duration // estimated CPU time of all chunks so far
}

func (p *pacedWriter) Write(piece []byte) (int, error) {
	if p.stop != nil && p.stop() {
		return 0, errNoDigest
	}
	n, err := p.to.Write(piece)
	took := time.Since(p.began)
	p.worked += min(took, time.Duration(len(piece))*maxWorkPerByte)
	timer := time.NewTimer(min(time.Duration(p.pauseFactor)*took, maxPause))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.closing:
		return n, outbox.ErrClosed
	}
	p.began = time.Now()
	return n, err
}
