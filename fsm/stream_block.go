package fsm

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/internal/rdbenc"
	"holdfast/fsm/wire"
)

// streamBlock holds some entries of a stream in one piece of memory. It is a listpack with the content that
// it also has in Redis and in RDB files:
//
//	entries | deleted | fields | { name } | 0 | { entry }
//	entry:  1 if deleted | ms | seq | fields | { name | value } | elements so far
//	        the same + 2 | ms | seq | { value } | elements so far      if the names are those of the block
//
// The names of the block are those of its first entry. ms and seq are differences to the first id. A deleted entry is
// only marked. "entries" counts the others.
type streamBlock struct {
	first         streamID         // of the first entry, which may be deleted
	b             []byte           // the elements from "fields" on
	elements      int              // in b
	live, deleted int              // entries
	owner         *container.Owner // of the tree that may change b: see stream.own
}

// The marks of an entry.
const (
	isDeleted   = 1
	sharesNames = 2
)

// listpackFrame is how many bytes a listpack of a block has around b: its header, two small numbers and its end.
const listpackFrame = 6 + 2*2 + 1

func (a streamBlock) Compare(b streamBlock) int { return a.first.compare(b.first) }

// newStreamBlock returns a block with the names of its first entry, but without the entry. pairs are names and
// values.
func newStreamBlock(id streamID, pairs [][]byte, o *container.Owner) streamBlock {
	b := streamBlock{first: id, owner: o, elements: 2 + len(pairs)/2}
	b.b = rdbenc.AppendListpackInt(nil, int64(len(pairs)/2))
	for i := 0; i < len(pairs); i += 2 {
		b.b = rdbenc.AppendListpack(b.b, pairs[i])
	}
	b.b = rdbenc.AppendListpackInt(b.b, 0)
	return b
}

// hasRoom reports whether a further entry belongs into the block. The rule is that of Redis, because it decides
// what XTRIM leaves with "~".
func (b *streamBlock) hasRoom(pairs [][]byte, l *encodingLimits) bool {
	return b.live+b.deleted < l.streamEntries && len(b.b)+listpackFrame+lineBytes(pairs) < l.streamBytes
}

// add appends an entry. Only the owner may call it.
func (b *streamBlock) add(id streamID, pairs [][]byte) {
	marks, elements := int64(0), 4+len(pairs)
	if b.hasNames(pairs) {
		marks, elements = sharesNames, 3+len(pairs)/2
	}
	buf := rdbenc.AppendListpackInt(b.b, marks)
	buf = rdbenc.AppendListpackInt(buf, int64(id.ms-b.first.ms))
	buf = rdbenc.AppendListpackInt(buf, int64(id.seq-b.first.seq))
	if marks == 0 {
		buf = rdbenc.AppendListpackInt(buf, int64(len(pairs)/2))
	}
	for i, s := range pairs {
		if marks == 0 || i%2 == 1 {
			buf = rdbenc.AppendListpack(buf, s)
		}
	}
	b.b = rdbenc.AppendListpackInt(buf, int64(elements))
	b.elements += elements + 1
	b.live++
}

// hasNames reports whether the names in pairs are those of the block.
func (b *streamBlock) hasNames(pairs [][]byte) bool {
	var digits [20]byte
	names := wire.Decoder{Buf: b.b}
	if rdbenc.ListpackNextInt(&names) != int64(len(pairs)/2) {
		return false
	}
	for i := 0; i < len(pairs); i += 2 {
		if !bytes.Equal(rdbenc.ListpackNext(&names, digits[:0]), pairs[i]) {
			return false
		}
	}
	return true
}

// shrink gives back the memory for further entries.
func (b *streamBlock) shrink() {
	if cap(b.b)-len(b.b) > len(b.b)/16 {
		b.b = slices.Clone(b.b)
	}
}

// listpack returns the whole listpack.
func (b *streamBlock) listpack() []byte {
	const manyElements = 65535 // Redis counts them when it needs to
	lp := make([]byte, 6, listpackFrame+16+len(b.b))
	lp = rdbenc.AppendListpackInt(rdbenc.AppendListpackInt(lp, int64(b.live)), int64(b.deleted))
	lp = append(append(lp, b.b...), 0xff)
	binary.LittleEndian.PutUint32(lp, uint32(len(lp)))
	binary.LittleEndian.PutUint16(lp[4:], uint16(min(b.elements+2, manyElements)))
	return lp
}

// streamEntry is an entry of a block. It is valid until the block changes.
type streamEntry struct {
	id      streamID
	deleted bool
	fields  int
	block   []byte
	start   int // the offset of its marks in the block
	names   int // of the first name; 0: each name is before its value
	values  int // of the first value or name
}

// entries visits all entries in order, including deleted ones.
func (b *streamBlock) entries() iter.Seq[streamEntry] {
	return func(yield func(streamEntry) bool) {
		d := wire.Decoder{Buf: b.b}
		fields := int(rdbenc.ListpackNextInt(&d))
		names := d.At
		rdbenc.ListpackSkip(&d, fields+1)
		for d.Left() > 0 {
			e := streamEntry{block: b.b, start: d.At, names: names, fields: fields}
			marks := rdbenc.ListpackNextInt(&d)
			e.deleted = marks&isDeleted != 0
			e.id.ms = b.first.ms + uint64(rdbenc.ListpackNextInt(&d))
			e.id.seq = b.first.seq + uint64(rdbenc.ListpackNextInt(&d))
			elements := e.fields
			if marks&sharesNames == 0 {
				e.names, e.fields = 0, int(rdbenc.ListpackNextInt(&d))
				elements = 2 * e.fields
			}
			e.values = d.At
			rdbenc.ListpackSkip(&d, elements+1)
			if !yield(e) {
				return
			}
		}
	}
}

// last returns the id of the last entry, which may be deleted.
func (b *streamBlock) last() (id streamID) {
	for e := range b.entries() {
		id = e.id
	}
	return id
}

// pairs visits the names and values of an entry. They are valid during the call.
func (e *streamEntry) pairs(visit func(name, value []byte)) {
	var a, b [20]byte
	values := &wire.Decoder{Buf: e.block, At: e.values}
	names := values
	if e.names != 0 {
		names = &wire.Decoder{Buf: e.block, At: e.names}
	}
	for range e.fields {
		name := rdbenc.ListpackNext(names, a[:0])
		visit(name, rdbenc.ListpackNext(values, b[:0]))
	}
}

// streamEntry writes an entry: its id, and names and values in one list.
func (b *Builder) streamEntry(e *streamEntry) {
	b.Array(2)
	b.streamID(e.id)
	b.Array(2 * e.fields)
	e.pairs(func(name, value []byte) {
		b.Bulk(name)
		b.Bulk(value)
	})
}
