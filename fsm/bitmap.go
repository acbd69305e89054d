package fsm

import "math/bits"

func bitAt(b []byte, offset int64) int64 {
	if offset>>3 >= int64(len(b)) {
		return 0
	}
	return int64(b[offset>>3] >> (7 - offset&7) & 1)
}

// bitRange is the part of a string that BITCOUNT and BITPOS examine, as inclusive bit offsets.
type bitRange struct{ first, last int64 } // the range is empty if first > last

// newBitRange returns the inclusive range from start to end in a string that is length bytes long. start and end count
// bits if inBits is set, and bytes otherwise; negative values count from the end of the string.
func newBitRange(start, end int64, inBits bool, length int) bitRange {
	total := int64(length)
	if inBits {
		total *= 8
	}
	if start < 0 {
		start = max(start+total, 0)
	}
	if end < 0 {
		end = max(end+total, 0)
	}
	end = min(end, total-1)
	switch {
	case start > end:
		return bitRange{1, 0}
	case inBits:
		return bitRange{start, end}
	}
	return bitRange{start * 8, end*8 + 7}
}

func (r bitRange) count(b []byte) (n int64) {
	for at := r.first; at <= r.last; {
		if at&7 == 0 && at+7 <= r.last {
			n += int64(bits.OnesCount8(b[at>>3]))
			at += 8
			continue
		}
		n += bitAt(b, at)
		at++
	}
	return n
}

func (r bitRange) find(b []byte, bit int64) int64 {
	full := byte(0) // a byte in which no bit has the wanted value; the search skips such bytes
	if bit == 0 {
		full = 0xff
	}
	for at := r.first; at <= r.last; at++ {
		if at&7 == 0 && at+7 <= r.last && b[at>>3] == full {
			at += 7
			continue
		}
		if bitAt(b, at) == bit {
			return at
		}
	}
	return -1
}
