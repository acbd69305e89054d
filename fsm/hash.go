package fsm

import (
	"iter"

	"holdfast/fsm/internal/container"
)

// hash is the value of a Redis hash: it maps fields to values, and a field may have a deadline. It has two forms:
//
//   - A small hash is packed into one allocation, with its fields in insertion order. The size limits are Redis's
//     defaults: see maxPackedFields and maxPackedBytes.
//   - A large hash is ordered by the 64-bit hashes of the field names, and keeps that order if it becomes small again. It
//     is a tree, unless it is flat: see hash_flat.go.
type hash struct {
	packed    container.Packed             // the fields of a small or a flat hash, one record each: see appendRecord
	tree      *container.Tree[fieldByHash] // the fields of any other hash; otherwise nil
	long      int                          // number of names and values longer than maxPackedBytes
	bytes     int                          // memory of the tree's records, rounded up to Go's size classes
	deadlines *fieldDeadlines              // index of the fields' deadlines; nil if no field has one
}

// maxPackedFields is the largest number of fields of a small hash (Redis:
// hash-max-listpack-entries).
const maxPackedFields = 512

func newHash() *hash { return &hash{} }

func (h *hash) kind() string { return "hash" }

func (h *hash) clone() value {
	c := &hash{packed: h.packed.Clone(), long: h.long, bytes: h.bytes, deadlines: h.deadlines.clone()}
	if h.tree != nil {
		c.tree = h.tree.Clone()
	}
	return c
}

// len counts the fields, including those that have expired but are not deleted yet.
func (h *hash) len() int {
	if h.tree != nil {
		return h.tree.Len()
	}
	return h.packed.Len()
}

func (h *hash) isSmall() bool { return h.tree == nil && h.long == 0 }

func (h *hash) shape() shape {
	if !h.isSmall() {
		return shape{treeForm, h.len()}
	}
	return shape{packedForm, h.len()}
}

// find looks up a field in a packed hash, and returns the byte offset of its record in h.packed. If the field is
// missing, the offset is the end of h.packed.
func (h *hash) find(name []byte) (at int, f hashField, ok bool) {
	for at < len(h.packed.Bytes()) {
		record, next := h.packed.At(at)
		if isRecordOf(record, name) {
			return at, readRecord(record), true
		}
		at = next
	}
	return at, hashField{}, false
}

// get returns the field with the given name, even if it has expired.
func (h *hash) get(name []byte) (f hashField, ok bool) {
	if h.tree == nil {
		_, f, ok = h.find(name)
		return f, ok
	}
	found, ok := h.tree.Get(newFieldByHash(hashField{name: name}))
	if !ok {
		return f, false
	}
	return found.field(), true
}

// set adds the field f, or replaces the field of the same name and returns the replaced field's deadline as old. f is
// copied, and must not point into this hash's memory. The caller must call updateDeadlines before h.deadlines is read
// again.
func (h *hash) set(f hashField) (old Millis, replaced bool) {
	if f.deadline != 0 && h.deadlines == nil {
		h.deadlines = newFieldDeadlines(h)
	}
	if h.tree == nil {
		at, found, ok := h.find(f.name)
		staysSmall := h.long == 0 && f.long() == 0 && (ok || h.packed.Len() < maxPackedFields)
		if staysSmall || h.fitsFlat(f, found) {
			if !staysSmall {
				at = h.placeFlat(f.name)
			}
			h.setPacked(at, ok, f)
			h.long += f.long() - found.long()
			return found.deadline, ok
		}
		h.toTree()
	}
	item := newFieldByHash(f)
	was, replaced := h.tree.Set(item)
	h.long += f.long()
	h.bytes += sizeClass(len(item.record))
	if replaced {
		old = h.noteRemoved(was)
	}
	if f.deadline != 0 {
		h.deadlines.byTime.Set(item.byTime())
	}
	if replaced {
		h.packIfSmall()
	}
	return old, replaced
}

// setPacked writes f at a byte offset of h.packed, where it replaces a field or is inserted.
func (h *hash) setPacked(at int, replaces bool, f hashField) {
	removed := 0
	if replaces {
		removed = 1
	}
	if f.long() > 0 {
		h.packed.Splice(at, removed, appendRecord(make([]byte, 0, maxFlatBytes), f))
		return
	}
	h.packed.Splice(at, removed, appendRecord(make([]byte, 0, 2*maxPackedBytes+16), f))
}

// delete deletes the named field, and returns the deadline that it had. ok is false if there is no such field.
func (h *hash) delete(name []byte) (old Millis, ok bool) {
	if h.tree == nil {
		at, f, ok := h.find(name)
		if ok {
			old = f.deadline
			h.long -= f.long()
			h.packed.Splice(at, 1)
		}
		return old, ok
	}
	was, ok := h.tree.Delete(newFieldByHash(hashField{name: name}))
	if ok {
		old = h.noteRemoved(was)
		h.packIfSmall()
	}
	return old, ok
}

// noteRemoved updates the counters and the deadline index after a field has been deleted or replaced in the hash's
// tree. It returns that field's deadline.
func (h *hash) noteRemoved(was fieldByHash) Millis {
	f := was.field()
	h.long -= f.long()
	h.bytes -= sizeClass(len(was.record))
	if f.deadline != 0 {
		h.deadlines.byTime.Delete(was.byTime())
	}
	return f.deadline
}

// toTree converts a packed hash to the tree form.
func (h *hash) toTree() {
	large := container.NewTree[fieldByHash]()
	for f := range h.all() {
		item := newFieldByHash(f)
		large.Set(item)
		h.bytes += sizeClass(len(item.record))
	}
	h.tree, h.packed = large, container.Packed{}
	if h.deadlines != nil {
		h.deadlines.byTime = orderByDeadline(large)
	}
}

// packIfSmall converts a hash from the tree form to the packed form, if it is within the limits of a small hash or suits
// the flat form.
func (h *hash) packIfSmall() {
	isSmall := h.long == 0 && h.tree.Len() <= maxPackedFields
	if !isSmall && !h.suitsFlat() {
		return
	}
	var records [][]byte
	for f := range h.all() {
		records = append(records, appendRecord(nil, f))
	}
	h.packed.Push(records...)
	h.tree, h.bytes = nil, 0
	if h.deadlines != nil {
		h.deadlines.byTime = nil
	}
}

// all iterates over the fields in the hash's order, including those that have expired.
func (h *hash) all() iter.Seq[hashField] {
	return func(yield func(hashField) bool) {
		if h.tree != nil {
			for item := range h.tree.From(0) {
				if !yield(item.field()) {
					return
				}
			}
			return
		}
		for at := 0; at < len(h.packed.Bytes()); {
			record, next := h.packed.At(at)
			if !yield(readRecord(record)) {
				return
			}
			at = next
		}
	}
}

// at returns the field at a zero-based position in the order of hash.all.
func (h *hash) at(rank int) hashField {
	if h.tree != nil {
		return h.tree.At(rank).field()
	}
	record, _ := h.packed.At(h.packed.Skip(0, rank))
	return readRecord(record)
}

// byRank returns a function equivalent to hash.at for repeated calls. For a packed hash it decodes all fields once,
// instead of scanning for each call.
func (h *hash) byRank() func(rank int) hashField {
	if h.tree != nil {
		return h.at
	}
	fields := make([]hashField, 0, h.packed.Len())
	for f := range h.all() {
		fields = append(fields, f)
	}
	return func(rank int) hashField { return fields[rank] }
}

// scan implements one step of HSCAN, with cursors like those of Tx.scan. As in Redis, one call visits all fields of a
// small hash.
func (h *hash) scan(cursor uint64, count int, visit func(hashField)) (next uint64) {
	visitItem := func(item fieldByHash) { visit(item.field()) }
	if h.tree != nil {
		return scanTree(h.tree, cursor, count, visitItem)
	}
	if !h.isSmall() {
		return scanItems(h.flatFrom, cursor, count, visitItem)
	}
	for f := range h.all() {
		visit(f)
	}
	return 0
}
