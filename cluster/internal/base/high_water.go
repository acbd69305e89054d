package base

import "sync/atomic"

// HighWater is an index or a term that several goroutines report, in any order.
type HighWater struct{ atomic.Uint64 }

// Raise stores a number unless a higher one is there.
func (h *HighWater) Raise(to uint64) {
	for {
		present := h.Load()
		if present >= to || h.CompareAndSwap(present, to) {
			return
		}
	}
}
