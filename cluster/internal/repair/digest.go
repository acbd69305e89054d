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

// digests are hashes of this node's whole state, one for each of the last check entries in the log.
// The nodes compare them: see check. When the node applies a check entry, it takes a snapshot of
// the state in memory, and hashes that in the background.
type digests struct {
	*Deps

	mu      sync.Mutex
	kept    []*digest     // of the last check entries, from old to new
	hashing bool          // a digest is being computed; check entries that come meanwhile get none
	last    time.Time     // when the last check entry was applied
	cost    time.Duration // how long the last digest kept a core busy
}

// digest is the hash of the state at an index.
type digest struct {
	index uint64
	done  chan struct{} // closed once sum is final
	sum   string        // hexadecimal; "" if the hashing was stopped
}

const (
	keptDigests = 4

	// After each piece, the hashing rests digestRest times as long as the piece took, but at most
	// maxRest. So clients wait for one piece at most.
	digestRest = 9
	maxRest    = 50 * time.Millisecond

	// digestShare is the least time between two digests, as a multiple of cost: hashing takes at
	// most a hundredth of a core.
	digestShare = 100

	// slowestByte is the most time that counts as work, for each byte of a piece. A piece that took
	// longer has waited for a processor.
	slowestByte = 100 * time.Nanosecond
)

var errNoDigest = errors.New("this node has no digest of that index")

// freeze takes the snapshot for a digest and begins to hash it. It is called with the replica's lock held,
// when the machine has applied the entry at the index.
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
	next := &digest{index: index, done: make(chan struct{})}
	d.kept = append(d.kept, next)
	go d.hash(d.Machine.Snapshot(), next)
}

func (d *digests) hash(s *fsm.Snapshot, result *digest) {
	defer s.Release()
	sum := sha1.New()
	paced := &pacedWriter{to: sum, rest: digestRest, closing: d.Ctx.Done(), began: time.Now(), stop: d.MemoryShort}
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

// at waits for the digest of the state at an index. It returns errNoDigest if there will be none.
func (d *digests) at(ctx context.Context, index uint64) (string, error) {
	if err := d.Replica.WaitSettled(ctx, index); err != nil {
		return "", err
	}
	found := d.find(index)
	if found == nil {
		return "", errNoDigest
	}
	select {
	case <-found.done:
		if found.sum == "" {
			return "", errNoDigest
		}
		return found.sum, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// find returns the digest of an index, nil if there is none.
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

// due reports whether it is time for the next check.
func (d *digests) due(interval time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.hashing && time.Since(d.last) >= max(interval, digestShare*d.cost)
}

// pacedWriter is a writer that rests after each piece, so that other work on the machine does not
// wait long.
type pacedWriter struct {
	to      io.Writer
	rest    int // how many times as long as the piece took, at most maxRest
	closing <-chan struct{}
	stop    func() bool   // if not nil, and it returns true, the work ends
	began   time.Time     // when the work on the present piece began
	worked  time.Duration // on all pieces
}

func (p *pacedWriter) Write(piece []byte) (int, error) {
	if p.stop != nil && p.stop() {
		return 0, errNoDigest
	}
	n, err := p.to.Write(piece)
	took := time.Since(p.began)
	p.worked += min(took, time.Duration(len(piece))*slowestByte)
	timer := time.NewTimer(min(time.Duration(p.rest)*took, maxRest))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.closing:
		return n, outbox.ErrClosed
	}
	p.began = time.Now()
	return n, err
}
