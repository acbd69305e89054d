package container

import (
	"encoding/binary"
	"math"
	"slices"
)

// Intset is a small set of integers, stored in ascending order in one allocation. As in Redis, all integers have the
// width that the widest one needs.
type Intset struct {
	b      []byte // distinct integers, ascending, each little-endian
	width  int    // bytes per integer: 2, 4 or 8, or 0 before the first Add
	shared bool   // b is shared with another Intset, and must be copied before a change
}

// Bytes returns the encoded integers without copying them. Later changes may overwrite them in place.
func (s *Intset) Bytes() []byte { return s.b }

// Len returns the number of integers.
func (s *Intset) Len() int {
	if s.width == 0 {
		return 0
	}
	return len(s.b) / s.width
}

// Clone returns an equal set that shares the bytes until it changes. The original must not be changed any more.
func (s Intset) Clone() Intset { return Intset{b: slices.Clip(s.b), width: s.width, shared: true} }

// At returns the integer with an index from 0 to Len-1.
func (s *Intset) At(i int) int64 {
	b := s.b[i*s.width:]
	switch s.width {
	case 2:
		return int64(int16(binary.LittleEndian.Uint16(b)))
	case 4:
		return int64(int32(binary.LittleEndian.Uint32(b)))
	}
	return int64(binary.LittleEndian.Uint64(b))
}

// Find returns the index of n and true, or the index at which n would be inserted and false.
func (s *Intset) Find(n int64) (int, bool) {
	low, high := 0, s.Len()
	for low < high {
		if middle := int(uint(low+high) >> 1); s.At(middle) < n {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, low < s.Len() && s.At(low) == n
}

func widthOf(n int64) int {
	switch {
	case n >= math.MinInt16 && n <= math.MaxInt16:
		return 2
	case n >= math.MinInt32 && n <= math.MaxInt32:
		return 4
	}
	return 8
}

// Add adds n and reports whether it is new.
func (s *Intset) Add(n int64) bool {
	at, found := s.Find(n)
	if found {
		return false
	}
	if width := widthOf(n); width > s.width {
		s.setWidth(width)
	}
	s.own(s.width)
	s.b = slices.Insert(s.b, at*s.width, appendInt(make([]byte, 0, 8), n, s.width)...)
	return true
}

// Remove removes n and reports whether it was in the set. It does not reduce the width of the remaining integers: see
// Narrow.
func (s *Intset) Remove(n int64) bool {
	at, found := s.Find(n)
	if found {
		s.own(0)
		s.b = Fit(slices.Delete(s.b, at*s.width, (at+1)*s.width))
	}
	return found
}

// Narrow reduces the integers' width to what the widest of them needs. That is the width that the set would have after
// being restored from a snapshot.
func (s *Intset) Narrow() {
	if s.Len() == 0 {
		return
	}
	if width := max(widthOf(s.At(0)), widthOf(s.At(s.Len()-1))); width < s.width {
		s.setWidth(width)
	}
}

func (s *Intset) setWidth(width int) {
	to := Intset{width: width, b: make([]byte, 0, (s.Len()+1)*width)}
	for i := range s.Len() {
		to.b = appendInt(to.b, s.At(i), width)
	}
	*s = to
}

// own makes the set's bytes safe to modify, with the given number of bytes of spare capacity. It copies them if they
// are shared or lack that capacity.
func (s *Intset) own(room int) {
	if s.shared {
		s.b, s.shared = append(slices.Grow([]byte(nil), len(s.b)+room), s.b...), false
	}
	s.b = Reserve(s.b, room)
}

func appendInt(b []byte, n int64, width int) []byte {
	switch width {
	case 2:
		return binary.LittleEndian.AppendUint16(b, uint16(n))
	case 4:
		return binary.LittleEndian.AppendUint32(b, uint32(n))
	}
	return binary.LittleEndian.AppendUint64(b, uint64(n))
}
