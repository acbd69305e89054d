package fsm

import "math/bits"

// Rand generates random numbers with SplitMix64 (Steele, Lea, Flood, "Fast Splittable
// Pseudorandom Number Generators", 2014). It is written out here because every node must get
// the same numbers, also under another Go release.
type Rand struct{ state uint64 }

// Uint64 returns 64 random bits.
func (r *Rand) Uint64() uint64 {
	r.state += 0x9e3779b97f4a7c15
	z := r.state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// IntN returns a number from 0 to n-1. n must be positive.
func (r *Rand) IntN(n int) int {
	hi, _ := bits.Mul64(r.Uint64(), uint64(n))
	return int(hi)
}

// randomIndexes returns count distinct random indexes into a collection of n elements. If count is at least n, it
// returns all indexes in order. If count is negative, it returns -count indexes that may repeat.
func (tx *Tx) randomIndexes(n int, count int64) []int {
	r := tx.Rand()
	tx.visits(2 * int(max(-count, min(count, int64(n)))))
	if count < 0 {
		indexes := make([]int, 0, min(-count, 1<<16))
		for range -count {
			indexes = append(indexes, r.IntN(n))
		}
		return indexes
	}
	k := int(min(count, int64(n)))
	if k == n {
		indexes := make([]int, n)
		for i := range indexes {
			indexes[i] = i
		}
		return indexes
	}
	chosen := make(map[int]int, k) // a partial Fisher-Yates shuffle of 0 to n-1; holds only the positions that have changed
	indexes := make([]int, k)
	for i := range k {
		j := i + r.IntN(n-i)
		at, moved := chosen[j]
		if !moved {
			at = j
		}
		indexes[i] = at
		if here, moved := chosen[i]; moved {
			chosen[j] = here
		} else {
			chosen[j] = i
		}
	}
	return indexes
}
