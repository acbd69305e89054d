package base

import "sync/atomic"

// HighWater holds the maximum of the values, such as log indexes or terms, that several goroutines report in any order.
type HighWater struct{ atomic.Uint64 }

// Raise atomically sets the value to the given number, unless it is already at least as high.
func (h *HighWater) Raise(to uint64) {
	for {
		present := h.Load()
		if present >= to || h.CompareAndSwap(present, to) {
			return
		}
	}
}
