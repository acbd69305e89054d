package hll

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// RaiseAll remembers where it is. The bytes are the same as if it searched each register from the beginning,
// whatever runs h has already.
func TestRaiseAll(t *testing.T) {
	const sparseBytes = 3000
	dice := rand.New(rand.NewPCG(1, 0))
	for range 20_000 {
		h := New()
		for range dice.IntN(60) {
			h, _, _ = h.raise(firstRun, dice.IntN(30), byte(1+dice.IntN(2)), sparseBytes)
		}
		var r Registers
		for range dice.IntN(30) {
			r[dice.IntN(30)] = byte(1 + dice.IntN(3))
		}
		want := slices.Clone(h)
		for register, rank := range r[:30] {
			if rank > 0 {
				want, _, _ = want.raise(firstRun, register, rank, sparseBytes)
			}
		}
		before := slices.Clone(h)
		if got, err := h.RaiseAll(&r, sparseBytes); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%v: %x and %v\n got %x\nwant %x", err, before, r[:30], got, want)
		}
	}
}
