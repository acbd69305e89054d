// Package hll implements Redis's HyperLogLog in its sparse and dense encodings, byte for byte, so that sketches
// can move between Holdfast and Redis. Estimates are identical on every architecture.
package hll

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/bits"
)

// Sketch is a HyperLogLog, which estimates how many distinct elements were added to it. It is a string with the same
// bytes as in Redis:
//
//	"HYLL" | form u8 | 3 unused bytes | estimate u64 | registers
//
// The estimate is cached from the last PFCOUNT. Its highest bit is set if the registers have changed since.
//
// There are 16384 registers. An element's hash selects a register, which keeps the highest rank of its elements: see
// RankOf. In the dense form, each register takes 6 bits, lowest bit first. The sparse form encodes runs of equal
// registers:
//
//	00xxxxxx            x+1 registers are 0
//	01xxxxxx xxxxxxxx   x+1 registers are 0
//	1vvvvvxx            x+1 registers are v+1
//
// A sparse sketch becomes dense when a register exceeds 32, or when it would grow beyond the setting
// hll-sparse-max-bytes.
type Sketch []byte

const (
	formOffset     = 4
	EstimateOffset = 8
	HeaderBytes    = 16

	denseForm  = 0
	sparseForm = 1

	registerCount = 1 << 14
	rankBits      = 64 - 14 // bits of an element's hash that remain after 14 have selected the register
	denseBytes    = HeaderBytes + registerCount*6/8
	maxSparseRank = 32
	maxSparseRun  = 4 // most registers in a sparse run with a nonzero rank
)

// ErrCorrupt means that the runs of a sparse sketch do not add up to the number of registers.
var ErrCorrupt = errors.New("corrupt HyperLogLog")

// New returns an empty sketch in the sparse form.
func New() Sketch {
	h := make(Sketch, HeaderBytes)
	copy(h, "HYLL")
	h[formOffset] = sparseForm
	return appendRun(h, registerRun{length: registerCount})
}

// IsValid reports whether h has a valid header, and the right length if it is dense. The runs of the sparse form are
// validated only when they are read.
func (h Sketch) IsValid() bool {
	return len(h) >= HeaderBytes && bytes.HasPrefix(h, []byte("HYLL")) &&
		(h[formOffset] == sparseForm || h[formOffset] == denseForm && len(h) == denseBytes)
}

// IsDense reports whether h has the dense form.
func (h Sketch) IsDense() bool { return h[formOffset] == denseForm }

// CachedEstimate returns the estimate in the header. ok is false if the registers have changed since.
func (h Sketch) CachedEstimate() (estimate int64, ok bool) {
	estimate = int64(binary.LittleEndian.Uint64(h[EstimateOffset:]))
	return estimate, estimate >= 0
}

// SetEstimate caches an estimate in the header.
func (h Sketch) SetEstimate(estimate int64) {
	binary.LittleEndian.PutUint64(h[EstimateOffset:], uint64(estimate))
}

// ForgetEstimate marks the cached estimate as stale.
func (h Sketch) ForgetEstimate() { h[EstimateOffset+7] |= 1 << 7 }

// RankOf hashes an element, and returns the register that the hash selects and the element's rank: one plus the number
// of trailing zeros in the rest of the hash.
func RankOf(element []byte) (register int, rank byte) {
	hash := murmur(element)
	return int(hash % registerCount), byte(bits.TrailingZeros64(hash>>14|1<<rankBits) + 1)
}

// murmur is MurmurHash64A by Austin Appleby, with the seed of Redis.
func murmur(b []byte) uint64 {
	const m = 0xc6a4a7935bd1e995
	hash := 0xadc83b19 ^ uint64(len(b))*m
	for ; len(b) >= 8; b = b[8:] {
		k := binary.LittleEndian.Uint64(b) * m
		hash = (hash ^ (k^k>>47)*m) * m
	}
	if len(b) > 0 {
		var last [8]byte
		copy(last[:], b)
		hash = (hash ^ binary.LittleEndian.Uint64(last[:])) * m
	}
	hash = (hash ^ hash>>47) * m
	return hash ^ hash>>47
}

// Registers is an unpacked sketch, with one byte for the rank of each register. It serves to merge sketches and to
// compute estimates.
type Registers [registerCount]byte

// RaiseTo merges h into r: each register becomes the maximum of the two. It returns ErrCorrupt for an invalid sparse
// sketch.
func (r *Registers) RaiseTo(h Sketch) error {
	if h.IsDense() {
		for i, b := 0, h[HeaderBytes:]; len(b) >= 3; i, b = i+4, b[3:] { // every 3 bytes hold 4 registers of 6 bits
			four := r[i : i+4]
			four[0] = max(four[0], b[0]&63)
			four[1] = max(four[1], (b[0]>>6|b[1]<<2)&63)
			four[2] = max(four[2], (b[1]>>4|b[2]<<4)&63)
			four[3] = max(four[3], b[2]>>2)
		}
		return nil
	}
	i := 0
	for at := HeaderBytes; at < len(h); {
		run, size := h.runAt(at)
		at += size
		if i+run.length > registerCount {
			return ErrCorrupt
		}
		if run.rank > 0 {
			for k := range run.length {
				r[i+k] = max(r[i+k], run.rank)
			}
		}
		i += run.length
	}
	if i < registerCount {
		return ErrCorrupt
	}
	return nil
}

// Estimate returns the estimated number of distinct elements. It follows Otmar Ertl, "New cardinality estimation
// algorithms for HyperLogLog sketches", section 4. The result is the same on every processor, because explicit float64
// conversions keep the compiler from fusing a multiplication and an addition.
func (r *Registers) Estimate() int64 {
	var counts [64]int // histogram: the number of registers with each rank
	for _, rank := range r {
		counts[rank]++
	}
	const m = float64(registerCount)
	z := float64(m * tau(float64((m-float64(counts[rankBits+1]))/m)))
	for rank := rankBits; rank >= 1; rank-- {
		z = (z + float64(counts[rank])) * 0.5
	}
	z += float64(m * sigma(float64(counts[0])/m))
	const alpha = 0.721347520444481703680 // 1 / (2 ln 2)
	estimate := math.Round(alpha * m * m / z)
	if estimate >= 1<<63 { // too large for an int64, which is possible only if a client has written the registers directly
		return math.MinInt64
	}
	return int64(estimate)
}

func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	z := x
	for y, before := 1.0, math.NaN(); z != before; y += y {
		x *= x
		before = z
		z += float64(x * y)
	}
	return z
}

func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	z := 1 - x
	for y, before := 0.5, math.NaN(); z != before; y *= 0.5 {
		x = math.Sqrt(x)
		before = z
		z -= float64(float64((1-x)*(1-x)) * y)
	}
	return z / 3
}
