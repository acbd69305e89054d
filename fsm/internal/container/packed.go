package container

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Packed is a short sequence of byte strings in one allocation, like Redis's listpack, and is the form of small
// collections. Each string is preceded by its length as a uvarint. Lookups scan from the beginning, so Packed suits up
// to a few hundred elements.
//
// An element is identified by its byte offset. The offset of the end is len(Bytes()).
type Packed struct {
	b      []byte // the encoding of exactly n elements
	n      int32  // number of elements
	shared bool   // b is shared with another Packed, and must be copied before a change
}

// Clone returns an equal sequence that shares the bytes until it changes. The original must
// not be changed any more.
func (p Packed) Clone() Packed { return Packed{b: p.b[:len(p.b):len(p.b)], n: p.n, shared: true} }

// Copy returns an equal sequence with its own bytes.
func (p *Packed) Copy() Packed { return Packed{b: slices.Clone(p.b), n: p.n} }

// Emptied returns an empty sequence that reuses the memory of p, which must not be shared or used any more.
func (p *Packed) Emptied() Packed { return Packed{b: p.b[:0]} }

// Len returns the number of elements.
func (p *Packed) Len() int { return int(p.n) }

// Bytes returns the encoded elements without copying them. Later changes may overwrite them in place.
func (p *Packed) Bytes() []byte { return p.b }

// Split returns copies of the first n elements and of the rest.
func (p *Packed) Split(n int) (first, rest Packed) {
	offset := p.Skip(0, n)
	return Packed{b: slices.Clone(p.b[:offset]), n: int32(n)}, Packed{b: slices.Clone(p.b[offset:]), n: p.n - int32(n)}
}

// Concat returns a copy of the elements, followed by those of next.
func (p *Packed) Concat(next *Packed) Packed {
	return Packed{b: slices.Concat(p.b, next.b), n: p.n + next.n}
}

// At returns the element at an offset, and the offset of the next one. The offset must not be
// the end. The element is valid until the sequence changes.
func (p *Packed) At(offset int) (element []byte, next int) {
	size, n := uint64(p.b[offset]), 1
	if size >= 0x80 {
		size, n = binary.Uvarint(p.b[offset:])
	}
	next = offset + n + int(size)
	return p.b[offset+n : next : next], next
}

// Find returns the offset of the first element that equals s. It compares only every step-th
// element: step 2 finds a field in a sequence of fields and values.
func (p *Packed) Find(s []byte, step int) (offset int, ok bool) {
	for i, offset := 0, 0; offset < len(p.b); i++ {
		element, next := p.At(offset)
		if i%step == 0 && bytes.Equal(element, s) {
			return offset, true
		}
		offset = next
	}
	return len(p.b), false
}

// Skip returns the offset of the element that is n elements after the one at offset.
func (p *Packed) Skip(offset, n int) int {
	if n == p.Len() {
		return len(p.b)
	}
	for range n {
		if size := p.b[offset]; size < 0x80 {
			offset += 1 + int(size)
		} else {
			_, offset = p.At(offset)
		}
	}
	return offset
}

// Splice removes the given number of elements at offset, and inserts elements in their place. The new elements must not
// point into this sequence's memory.
func (p *Packed) Splice(offset, removed int, elements ...[]byte) {
	end := p.Skip(offset, removed)
	size := 0
	for _, s := range elements {
		size += PackedLen(s)
	}
	growth := size - (end - offset)
	fits := len(p.b)+growth <= cap(p.b)
	if p.shared || !fits {
		// Most collections are read more often than changed, so they get only the room to grow that Go's size classes
		// leave, which are about an eighth apart.
		room := max(len(p.b), len(p.b)+growth)
		p.b, p.shared = append(slices.Grow([]byte(nil), room), p.b...), false
	}
	tail := len(p.b) - end
	if growth > 0 {
		p.b = p.b[:len(p.b)+growth]
	}
	copy(p.b[offset+size:], p.b[end:end+tail])
	p.b = p.b[:offset+size+tail]
	p.n += int32(len(elements) - removed)
	at := p.b[:offset]
	for _, s := range elements {
		at = append(binary.AppendUvarint(at, uint64(len(s))), s...)
	}
	if growth < 0 {
		p.b = Fit(p.b)
	}
}

// Push appends copies of the elements to the sequence.
func (p *Packed) Push(elements ...[]byte) { p.Splice(len(p.b), 0, elements...) }

// PackedLen returns how many bytes an element takes in a Packed, including its length prefix.
func PackedLen(element []byte) int { return UvarintLen(len(element)) + len(element) }

// UvarintLen returns how many bytes n takes as a uvarint.
func UvarintLen(n int) int {
	size := 1
	for ; n >= 0x80; n >>= 7 {
		size++
	}
	return size
}
