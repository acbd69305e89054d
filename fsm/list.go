package fsm

import (
	"slices"

	"holdfast/fsm/internal/container"
)

// list is the value of a Redis list: a sequence of strings in packed chunks, like Redis's quicklist. The chunks are
// copy-on-write. Each records its owner, and a list copies a chunk of another owner before changing it.
type list struct {
	chunks []*chunk // the elements in order; no chunk is empty
	n      int      // number of elements
	bytes  int      // encoded size of all elements, including their length prefixes
	owner  *container.Owner
	shared bool // the chunks slice is shared with another list, and must be copied before a change
}

type chunk struct {
	owner *container.Owner
	container.Packed
}

// Limits of a list chunk, in elements and in bytes. A full chunk is split or gets a new neighbor. A chunk with a single
// element may exceed chunkBytes.
const (
	chunkElements = 128
	chunkBytes    = 4 << 10
)

func newList() *list { return &list{owner: new(container.Owner)} }

func (l *list) kind() string { return "list" }

func (l *list) clone() value {
	return &list{chunks: l.chunks, n: l.n, bytes: l.bytes, owner: new(container.Owner), shared: true}
}

// own returns the i-th chunk for modification, after copying it if another list owns it.
func (l *list) own(i int) *chunk {
	l.ownSlice()
	c := l.chunks[i]
	if c.owner != l.owner {
		c = &chunk{l.owner, c.Clone()}
		l.chunks[i] = c
	}
	return c
}

func (l *list) ownSlice() {
	if l.shared {
		l.chunks, l.shared = slices.Clone(l.chunks), false
	}
}

// locate finds the element with the given index in the list. It returns the index i of the element's chunk, and the
// element's index within that chunk. The index l.n stands for the position after the last element of the last chunk.
func (l *list) locate(index int) (i, within int) {
	if index > l.n/2 { // the element is in the second half, so search from the tail
		end := l.n
		for i := len(l.chunks) - 1; i >= 0; i-- {
			end -= l.chunks[i].Len()
			if index >= end {
				return i, index - end
			}
		}
	}
	for i, c := range l.chunks {
		if index < c.Len() {
			return i, index
		}
		index -= c.Len()
	}
	return len(l.chunks), 0
}

// at returns the element at an existing index. It is valid until the list changes.
func (l *list) at(index int) []byte {
	i, within := l.locate(index)
	c := l.chunks[i]
	element, _ := c.At(c.Skip(0, within))
	return element
}

// recordsInverse announces a number of changes, and reports whether the caller must record their inverses for a
// rollback. After many changes it saves the whole list and continues copy-on-write instead: see container.Owner.Plan
// and rollbackLog.
func (l *list) recordsInverse(changes int) bool {
	inverse, fork := l.owner.Plan(changes)
	if fork {
		was := *l
		l.owner.Record(func() { *l = was })
		l.owner, l.shared = new(container.Owner), true
	}
	return inverse
}

// insert inserts a copy of element at an index, which may be l.n to append.
func (l *list) insert(index int, element []byte) {
	if l.recordsInverse(1) {
		l.owner.Record(func() { l.remove(index, 1) })
	}
	l.ownSlice()
	i, within := l.locate(index)
	l.n++
	l.bytes += container.PackedLen(element)
	switch {
	case i < len(l.chunks) && l.chunks[i].hasRoom(element):
	case within == 0 && i > 0 && l.chunks[i-1].hasRoom(element):
		i--
		within = l.chunks[i].Len()
	case within > 0 && within < l.chunks[i].Len():
		l.divide(i, within)
		if !l.chunks[i].hasRoom(element) {
			i, within = i+1, 0
			l.chunks = slices.Insert(l.chunks, i, &chunk{owner: l.owner})
		}
	default:
		if within > 0 { // the position is after the chunk's last element, so the new chunk follows that chunk
			i, within = i+1, 0
		}
		l.chunks = slices.Insert(l.chunks, i, &chunk{owner: l.owner})
	}
	c := l.own(i)
	c.Splice(c.Skip(0, within), 0, element)
}

func (c *chunk) hasRoom(element []byte) bool {
	return c.Len() == 0 || c.Len() < chunkElements && len(c.Bytes())+len(element) < chunkBytes
}

// divide splits the i-th chunk in two. The second argument is the number of elements that stay in the first part.
func (l *list) divide(i, within int) {
	first, rest := l.chunks[i].Split(within)
	l.chunks[i] = &chunk{l.owner, first}
	l.chunks = slices.Insert(l.chunks, i+1, &chunk{l.owner, rest})
}

// set replaces the element at an existing index.
func (l *list) set(index int, element []byte) {
	if l.recordsInverse(1) {
		old := slices.Clone(l.at(index))
		l.owner.Record(func() { l.set(index, old) })
	}
	i, within := l.locate(index)
	c := l.own(i)
	l.bytes -= len(c.Bytes())
	c.Splice(c.Skip(0, within), 1, element)
	l.bytes += len(c.Bytes())
	if len(c.Bytes()) > 2*chunkBytes && c.Len() > 1 {
		l.divide(i, c.Len()/2)
	}
	l.mergeAround(i)
}

// remove removes count elements from an index on. All of them must exist.
func (l *list) remove(index, count int) {
	inverse := l.recordsInverse(count)
	for count > 0 {
		i, within := l.locate(index)
		n := min(count, l.chunks[i].Len()-within)
		offset := l.chunks[i].Skip(0, within)
		if inverse {
			l.recordRemoval(index, l.chunks[i], offset, n)
		}
		count -= n
		l.n -= n
		if n == l.chunks[i].Len() {
			l.bytes -= len(l.chunks[i].Bytes())
			l.deleteChunk(i)
			l.merge(i - 1)
			continue
		}
		c := l.own(i)
		l.bytes -= len(c.Bytes())
		c.Splice(offset, n)
		l.bytes += len(c.Bytes())
		l.mergeAround(i)
	}
}

// recordRemoval records, for a rollback, how to reinsert n elements that are about to be removed at a list index. The
// elements begin at a byte offset in chunk c.
func (l *list) recordRemoval(index int, c *chunk, offset, n int) {
	for range n {
		element, next := c.At(offset)
		old := slices.Clone(element)
		l.owner.Record(func() { l.insert(index, old) })
		offset = next
	}
}

// mergeAround merges the i-th chunk, which has shrunk, with each neighbor if they are small together.
func (l *list) mergeAround(i int) {
	l.merge(i)
	l.merge(i - 1)
}

// merge merges the i-th chunk with its successor if both exist, and together fill at most three quarters of a chunk.
func (l *list) merge(i int) {
	if i < 0 || i+1 >= len(l.chunks) {
		return
	}
	first, next := l.chunks[i], l.chunks[i+1]
	if first.Len()+next.Len() > chunkElements*3/4 || len(first.Bytes())+len(next.Bytes()) > chunkBytes*3/4 {
		return
	}
	c := l.own(i)
	c.Packed = c.Concat(&next.Packed)
	l.deleteChunk(i + 1)
}

func (l *list) deleteChunk(i int) {
	l.ownSlice()
	l.chunks = container.FitLong(slices.Delete(l.chunks, i, i+1))
}

// forward visits the elements from an index to the end.
func (l *list) forward(index int, visit func(index int, element []byte) bool) {
	if index >= l.n {
		return
	}
	i, within := l.locate(index)
	for ; i < len(l.chunks); i, within = i+1, 0 {
		c := l.chunks[i]
		for offset := c.Skip(0, within); offset < len(c.Bytes()); index++ {
			element, next := c.At(offset)
			if !visit(index, element) {
				return
			}
			offset = next
		}
	}
}

// backward visits the elements from an index back to the first.
func (l *list) backward(index int, visit func(index int, element []byte) bool) {
	if l.n == 0 {
		return
	}
	i, within := l.locate(min(index, l.n-1))
	offsets := make([]int, 0, chunkElements) // byte offsets of the current chunk's elements, because a chunk can be decoded only forwards
	for index = min(index, l.n-1); i >= 0; i-- {
		c := l.chunks[i]
		offsets = offsets[:0]
		for offset := 0; offset < len(c.Bytes()) && len(offsets) <= within; {
			offsets = append(offsets, offset)
			_, offset = c.At(offset)
		}
		for k := len(offsets) - 1; k >= 0; k-- {
			element, _ := c.At(offsets[k])
			if !visit(index, element) {
				return
			}
			index--
		}
		if i > 0 {
			within = l.chunks[i-1].Len() - 1
		}
	}
}

// append appends a copy of an element. The error is always nil; it lets the method serve as a visitor for the RDB
// loaders.
func (l *list) append(element []byte) error {
	l.insert(l.n, element)
	return nil
}
