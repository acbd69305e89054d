package fsm

import (
	"bytes"
	"encoding/binary"
)

// packed is a short sequence of byte strings in one piece of memory, like Redis's listpack.
// Small collections have this form. Each string comes after its length, a uvarint. Strings are
// found by reading from the beginning, so packed is good for some hundred of them.
//
// An element is identified by its offset. The offset of the end is len(b).
type packed struct {
	b      []byte
	n      int  // number of elements
	shared bool // another sequence uses the same bytes: copy them before changing them
}

// clone returns an equal sequence that shares the bytes until it changes. The original must
// not be changed any more.
func (p packed) clone() packed { return packed{b: p.b[:len(p.b):len(p.b)], n: p.n, shared: true} }

// at returns the element at an offset, and the offset of the next one. The offset must not be
// the end. The element is valid until the sequence changes.
func (p *packed) at(offset int) (element []byte, next int) {
	size, n := uint64(p.b[offset]), 1
	if size >= 0x80 {
		size, n = binary.Uvarint(p.b[offset:])
	}
	next = offset + n + int(size)
	return p.b[offset+n : next : next], next
}

// find returns the offset of the first element that equals s. It compares only every step-th
// element: step 2 finds a field in a sequence of fields and values.
func (p *packed) find(s []byte, step int) (offset int, ok bool) {
	for i, offset := 0, 0; offset < len(p.b); i++ {
		element, next := p.at(offset)
		if i%step == 0 && bytes.Equal(element, s) {
			return offset, true
		}
		offset = next
	}
	return len(p.b), false
}

// skip returns the offset that is n elements after another one.
func (p *packed) skip(offset, n int) int {
	if n == p.n {
		return len(p.b)
	}
	for range n {
		if size := p.b[offset]; size < 0x80 {
			offset += 1 + int(size)
		} else {
			_, offset = p.at(offset)
		}
	}
	return offset
}

// splice replaces a number of elements from an offset on by others. The new ones must not be
// part of this sequence.
func (p *packed) splice(offset, removed int, elements ...[]byte) {
	end := p.skip(offset, removed)
	size := 0
	for _, s := range elements {
		size += packedLen(s)
	}
	if p.shared || len(p.b)+size-(end-offset) > cap(p.b) {
		// Only little room for more, because most collections are read more often than
		// changed.
		room := max(len(p.b), len(p.b)+size-(end-offset))
		p.b, p.shared = append(make([]byte, 0, room+room/8), p.b...), false
	}
	tail := len(p.b) - end
	if delta := size - (end - offset); delta > 0 {
		p.b = p.b[:len(p.b)+delta]
	}
	copy(p.b[offset+size:], p.b[end:end+tail])
	p.b = p.b[:offset+size+tail]
	p.n += len(elements) - removed
	at := p.b[:offset]
	for _, s := range elements {
		at = append(binary.AppendUvarint(at, uint64(len(s))), s...)
	}
	p.shrink()
}

// shrink gives memory back when most of it is unused.
func (p *packed) shrink() {
	const small = 256
	if cap(p.b) > small && len(p.b) < cap(p.b)/4 {
		p.b = append(make([]byte, 0, len(p.b)+len(p.b)/8), p.b...)
	}
}

// push appends elements.
func (p *packed) push(elements ...[]byte) { p.splice(len(p.b), 0, elements...) }

// packedLen returns how many bytes an element takes.
func packedLen(element []byte) int { return uvarintLen(len(element)) + len(element) }

func uvarintLen(n int) int {
	size := 1
	for ; n >= 0x80; n >>= 7 {
		size++
	}
	return size
}
