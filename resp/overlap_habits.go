package resp

import (
	"math"
	"math/bits"
	"time"

	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// habits has what a client has lately done, which decides whether its batches overlap. A connection of a pool waits for each reply,
// so it never looks shared, and keeps the touches and reads that need no log.
type habits struct {
	plan overlap.Plan // of the latest batch's way; zero if the Store does not tell

	// Each has a bit for each of the last batches, the lowest for the latest.
	overlaps uint32 // it has overlapped another, or had to wait for that
	touches  uint64 // it had a command that a touch policy may keep out of the log
	writes   uint64 // it had a write, other than such a command that only sets a TTL

	lastWrite time.Time // of the latest batch in writes

	// These are rates in a second, as moving averages up to lastBatch.
	commands  float64
	saves     float64 // writes that no touch policy would keep out of the log
	lastBatch time.Time
	extends   bool // the client touches by commands such as EXPIRE, so it stores a value only if that has changed

	// Where flights keep turning back, as with long values, each attempt would only waste a round trip.
	landed int // flights since one has turned back
	pause  int // batches that were not to overlap after that
	paused int // how many of them are left
}

const (
	soundFlights = 64  // after so many, turning back is an exception
	longestPause = 256 // batches
)

func (h *habits) noteOverlap(overlapped bool) {
	h.overlaps <<= 1
	if overlapped {
		h.overlaps |= 1
	}
}

// noteBatch takes the prefixes that have a touch policy.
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

// rateMemory is the time constant of the rates.
const rateMemory = 200 * time.Millisecond

func (h *habits) ageRates() {
	now := time.Now()
	left := math.Exp(-float64(now.Sub(h.lastBatch)) / float64(rateMemory))
	h.commands *= left
	h.saves *= left
	h.lastBatch = now
}

func (h *habits) noteTurnedBack() {
	if h.landed >= soundFlights {
		h.pause = 0
	}
	h.landed = 0
	h.pause = min(2*h.pause+1, longestPause)
	h.paused = h.pause
}

// isShared reports whether the client sends commands without waiting for earlier replies.
func (h *habits) isShared() bool { return h.overlaps != 0 && h.paused == 0 }

// isBusy reports whether so many batches overlap that waiting for each other would cost more than a way through the log.
func (h *habits) isBusy() bool { return bits.OnesCount32(h.overlaps) >= 16 }

// prefersTouches reports whether the client is better off with its touch policy, which a chain bypasses.
func (h *habits) prefersTouches() bool {
	chainIsFaster := h.plan.LogIsFaster(h.commands, h.saves) && h.isBusy() && h.expectsWrite()
	return h.touches != 0 && !chainIsFaster
}

// expectsWrite reports whether a write is likely to follow.
func (h *habits) expectsWrite() bool { return h.writes != 0 && time.Since(h.lastWrite) < time.Second }
