package resp

import (
	"math"
	"math/bits"
	"time"

	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// traffic has statistics of a connection's recent command batches, which decide whether its batches overlap: see
// inflightQueue. A connection from a client's pool waits for each reply, so it never looks shared by concurrent
// callers. Its batches therefore do not overlap, and its touches and reads keep avoiding the log.
type traffic struct {
	plan overlap.Plan // the Store's overlap plan as of the latest batch; zero if the Store has none

	// These are histories with one bit for each recent batch; the lowest bit is the latest batch.
	overlaps uint32 // the batch overlapped another batch, or further input had to wait for it
	touches  uint64 // the batch had a command that a touch policy may keep out of the log
	writes   uint64 // the batch had a write, not counting possible touches that only set a TTL

	lastWrite time.Time // time of the latest batch whose bit in writes is set

	// commandRate and loggedWriteRate are rates per second, as exponential moving averages up to lastBatch.
	commandRate     float64
	loggedWriteRate float64 // counts the writes that no touch policy would keep out of the log
	lastBatch       time.Time
	usesExpire      bool // the client touches with commands such as EXPIRE, so it presumably stores only changed values

	// These fields implement an exponential backoff of overlapping. If in-flight batches keep having to be rerun (a
	// fallback), as with long values, each attempt to overlap only wastes a round trip.
	completed   int // number of in-flight batches that have run fully since the last fallback
	backoff     int // length of the suspension after the last fallback, in batches
	backoffLeft int // number of batches for which overlapping is still suspended
}

const (
	backoffResetBatches = 64  // after this many successful in-flight batches, the next fallback starts the backoff anew
	maxBackoff          = 256 // the longest suspension of overlapping, in batches
)

func (t *traffic) noteOverlap(overlapped bool) {
	t.overlaps <<= 1
	if overlapped {
		t.overlaps |= 1
	}
}

// noteBatch adds a command batch to the statistics. touched has the key prefixes with a touch policy.
func (t *traffic) noteBatch(b *batch, touched fsm.Prefixes) {
	t.backoffLeft = max(t.backoffLeft-1, 0)
	t.decayRates()
	t.commandRate += float64(len(b.rows)) / rateTimeConstant.Seconds()
	t.touches <<= 1
	t.writes <<= 1
	for i, r := range b.requests() {
		if r.Read {
			continue
		}
		touch := touched != "" && r.MayBeTouch(touched)
		if touch {
			t.touches |= 1
		}
		storesValue := b.rows[i].Flags&fsm.DenyOOM != 0
		if !touch || storesValue {
			t.writes |= 1
		} else {
			t.usesExpire = true
		}
		if !touch || storesValue && t.usesExpire {
			t.loggedWriteRate += 1 / rateTimeConstant.Seconds()
		}
	}
	if t.writes&1 != 0 {
		t.lastWrite = t.lastBatch
	}
}

// rateTimeConstant is the time constant of the moving averages in traffic.
const rateTimeConstant = 200 * time.Millisecond

func (t *traffic) decayRates() {
	now := time.Now()
	left := math.Exp(-float64(now.Sub(t.lastBatch)) / float64(rateTimeConstant))
	t.commandRate *= left
	t.loggedWriteRate *= left
	t.lastBatch = now
}

// noteFallback suspends overlapping after an in-flight batch had to be rerun, for about twice as many batches as the
// last time.
func (t *traffic) noteFallback() {
	if t.completed >= backoffResetBatches {
		t.backoff = 0
	}
	t.completed = 0
	t.backoff = min(2*t.backoff+1, maxBackoff)
	t.backoffLeft = t.backoff
}

// isShared reports whether the client has recently sent commands without waiting for earlier replies, and overlapping
// is not suspended after a fallback.
func (t *traffic) isShared() bool { return t.overlaps != 0 && t.backoffLeft == 0 }

// isBusy reports whether at least half of the last 32 batches have overlapped. Making a write wait for the reads before
// it would then cost more than sending those reads through the log.
func (t *traffic) isBusy() bool { return bits.OnesCount32(t.overlaps) >= 16 }

// prefersTouches reports whether the client is better off without overlapping, because a touch policy keeps its touches
// out of the log, whereas in a chain each would be an ordinary write.
func (t *traffic) prefersTouches() bool {
	chainIsFaster := t.plan.LogIsFaster(t.commandRate, t.loggedWriteRate) && t.isBusy() && t.expectsWrite()
	return t.touches != 0 && !chainIsFaster
}

// expectsWrite reports whether a write is likely to follow, because a recent batch within the last second had one.
func (t *traffic) expectsWrite() bool { return t.writes != 0 && time.Since(t.lastWrite) < time.Second }
