package resp

import (
	"math"
	"math/bits"
	"time"

	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// traffic has statistics of a connection's recent command batches, which decide whether its batches overlap: see
// inflightQueue. A connection of a pool waits for each reply, so it never looks shared, and its touches and reads keep
// avoiding the log.
type habits struct {
	plan overlap.Plan // the Store's overlap plan as of the latest batch; zero if the Store has none

	// These are histories with one bit for each recent batch; the lowest bit is the latest batch.
	overlaps uint32 // the batch overlapped another batch, or further input had to wait for it
	touches  uint64 // the batch had a command that a touch policy may keep out of the log
	writes   uint64 // the batch had a write, not counting possible touches that only set a TTL

	lastWrite time.Time // time of the latest batch whose bit in writes is set

	// commandRate and loggedWriteRate are rates per second, as exponential moving averages up to lastBatch.
	commands  float64
	saves     float64 // counts the writes that no touch policy would keep out of the log
	lastBatch time.Time
	extends   bool // the client touches with commands such as EXPIRE, so it presumably stores only changed values

	// These fields implement an exponential backoff. Where in-flight batches keep falling back, as with long values,
	// each attempt to overlap would only waste a round trip.
	landed int // number of in-flight batches that have run fully since the last fallback
	pause  int // length of the suspension after the last fallback, in batches
	paused int // number of batches for which overlapping is still suspended
}

const (
	soundFlights = 64  // after this many successful in-flight batches, the next fallback starts the backoff anew
	longestPause = 256 // the longest suspension of overlapping, in batches
)

func (h *habits) noteOverlap(overlapped bool) {
	h.overlaps <<= 1
	if overlapped {
		h.overlaps |= 1
	}
}

// noteBatch adds a command batch to the statistics. touched has the key prefixes with a touch policy.
func (h *habits) noteBatch(b *batch, touched fsm.Prefixes) {
	h.paused = max(h.paused-1, 0)
	h.ageRates()
	h.commands += float64(len(b.rows)) / rateMemory.Seconds()
	h.touches <<= 1
	h.writes <<= 1
	for i, r := range b.requests() {
		if r.Read {
			continue
		}
		touch := touched != "" && r.MayBeTouch(touched)
		if touch {
			h.touches |= 1
		}
		storesValue := b.rows[i].Flags&fsm.DenyOOM != 0
		if !touch || storesValue {
			h.writes |= 1
		} else {
			h.extends = true
		}
		if !touch || storesValue && h.extends {
			h.saves += 1 / rateMemory.Seconds()
		}
	}
	if h.writes&1 != 0 {
		h.lastWrite = h.lastBatch
	}
}

// rateTimeConstant is the time constant of the moving averages in traffic.
const rateMemory = 200 * time.Millisecond

func (h *habits) ageRates() {
	now := time.Now()
	left := math.Exp(-float64(now.Sub(h.lastBatch)) / float64(rateMemory))
	h.commands *= left
	h.saves *= left
	h.lastBatch = now
}

// noteFallback suspends overlapping after an in-flight batch had to be rerun, for about twice as many batches as the
// last time.
func (h *habits) noteTurnedBack() {
	if h.landed >= soundFlights {
		h.pause = 0
	}
	h.landed = 0
	h.pause = min(2*h.pause+1, longestPause)
	h.paused = h.pause
}

// isShared reports whether the client has recently sent commands without waiting for earlier replies, and overlapping
// is not suspended after a fallback.
func (h *habits) isShared() bool { return h.overlaps != 0 && h.paused == 0 }

// isBusy reports whether at least half of the last 32 batches have overlapped. Waiting for each other would then cost
// them more than going through the log.
func (h *habits) isBusy() bool { return bits.OnesCount32(h.overlaps) >= 16 }

// prefersTouches reports whether the client is better off without overlapping, because a touch policy keeps its touches
// out of the log, whereas in a chain each would be an ordinary write.
func (h *habits) prefersTouches() bool {
	chainIsFaster := h.plan.LogIsFaster(h.commands, h.saves) && h.isBusy() && h.expectsWrite()
	return h.touches != 0 && !chainIsFaster
}

// expectsWrite reports whether a write is likely to follow, because a recent batch within the last second had one.
func (h *habits) expectsWrite() bool { return h.writes != 0 && time.Since(h.lastWrite) < time.Second }
