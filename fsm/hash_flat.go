package fsm

import (
	"iter"
	"slices"
	"unsafe"

	"holdfast/fsm/internal/container"
)

// A session of Spring is a hash with a few long values, which make it large. As a tree it would be a dozen allocations,
// each of which costs a cache miss in every read and in every garbage collection. Such a hash is therefore flat: it is
// packed like a small one, but in the order of a tree.
//
// Whether a large hash is flat depends on its history, and so differs between nodes. No command may be able to tell:
// order, cursors, work and accounted memory are those of the tree.

// The limits of a flat hash bound what a change has to move, and what a lookup has to scan.
const (
	maxFlatFields = 16
	maxFlatBytes  = 4 << 10
)

// fitsFlat reports whether a packed hash can be flat after f has replaced old, which is the zero value for a new field.
func (h *hash) fitsFlat(f, old hashField) bool {
	bytes := len(h.packed.Bytes()) + f.recordLen() - len(old.name) - len(old.value)
	return h.packed.Len() < maxFlatFields && bytes <= maxFlatBytes
}

// suitsFlat reports whether a hash in the tree form has shrunk far enough to become flat again. That takes half of the limits,
// so that a hash near them does not change its form with each write.
func (h *hash) suitsFlat() bool { return h.tree.Len() <= maxFlatFields/2 && h.bytes <= maxFlatBytes/2 }

// placeFlat returns the byte offset in h.packed at which a field is or belongs. It first puts a small hash into the order
// of a flat one.
func (h *hash) placeFlat(name []byte) (at int) {
	if h.isSmall() {
		h.sortPacked()
	}
	at, _, ok := h.find(name)
	if ok {
		return at
	}
	wanted := newFieldByHash(hashField{name: name})
	at = 0
	for item := range h.flatFrom(0) {
		if item.Compare(wanted) > 0 {
			break
		}
		at += container.PackedLen(item.recordBytes())
	}
	return at
}

// sortPacked orders the packed fields by hash. Those from a snapshot are in order already, and keep the loader's buffer.
func (h *hash) sortPacked() {
	items := slices.AppendSeq(make([]fieldByHash, 0, maxFlatFields), h.flatFrom(0))
	if slices.IsSortedFunc(items, fieldByHash.Compare) {
		return
	}
	slices.SortFunc(items, fieldByHash.Compare)
	var sorted container.Packed
	for _, item := range items {
		sorted.Push(item.recordBytes())
	}
	h.packed = sorted
}

// flatFrom iterates over the packed fields whose names have at least the given hash. The items are valid until the hash
// changes.
func (h *hash) flatFrom(least uint64) iter.Seq[fieldByHash] {
	return func(yield func(fieldByHash) bool) {
		for at := 0; at < len(h.packed.Bytes()); {
			record, next := h.packed.At(at)
			item := fieldByHash{hashOf(readRecord(record).name), unsafe.String(unsafe.SliceData(record), len(record))}
			if item.hash >= least && !yield(item) {
				return
			}
			at = next
		}
	}
}

// timedFields returns how many fields of a large hash have a deadline.
func (h *hash) timedFields() (n int) {
	switch {
	case h.deadlines == nil:
		return 0
	case h.tree != nil:
		return h.deadlines.byTime.Len()
	}
	for f := range h.all() {
		if f.deadline != 0 {
			n++
		}
	}
	return n
}

// recordsMemory returns the memory of a large hash's records in a tree, rounded up to Go's size classes.
func (h *hash) recordsMemory() int {
	bytes := h.bytes
	for at := 0; at < len(h.packed.Bytes()); {
		record, next := h.packed.At(at)
		bytes += sizeClass(len(record))
		at = next
	}
	return bytes
}
