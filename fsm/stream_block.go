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

// streamBlock holds consecutive entries of a stream in one allocation. It is a listpack with the same content as in
// Redis and in RDB files:
//
//	live count | deleted count | number of names | { name } | 0 | { entry }
//	entry:  flags | ms | seq | number of fields | { name | value } | element count
//	        flags | ms | seq | { value } | element count        with the flag sharesNames
//
// The block's names are the field names of its first entry; an entry with the same names omits them. ms and seq are
// differences from the block's first id. The element count is the number of the entry's preceding listpack elements. A
// deleted entry stays in the block, with the flag isDeleted.
type streamBlock struct {
	first         streamID         // id of the block's first entry, which may be deleted
	b             []byte           // the listpack's elements without the two leading counts
	elements      int              // number of listpack elements in b
	live, deleted int              // numbers of live and of deleted entries
	owner         *container.Owner // owner of the tree that may change b in place: see stream.own
}

// The flags of an entry in a stream block. sharesNames means that the entry has the block's field names, and omits
// them.
const (
	isDeleted   = 1
	sharesNames = 2
)

// listpackFrame is the number of bytes that a block's full listpack has besides streamBlock.b: the header, the two
// entry counts (assumed small) and the terminator.
const listpackFrame = 6 + 2*2 + 1

func (a streamBlock) Compare(b streamBlock) int { return a.first.compare(b.first) }

// newStreamBlock returns an empty block for the first entry with the given id and pairs (alternating field names and
// values). It stores only the field names; the caller adds the entry.
func newStreamBlock(id streamID, pairs [][]byte, o *container.Owner) streamBlock {
	b := streamBlock{first: id, owner: o, elements: 2 + len(pairs)/2}
	b.b = rdbenc.AppendListpackInt(nil, int64(len(pairs)/2))
	for i := 0; i < len(pairs); i += 2 {
		b.b = rdbenc.AppendListpack(b.b, pairs[i])
	}
	b.b = rdbenc.AppendListpackInt(b.b, 0)
	return b
}

// hasRoom reports whether an entry with the given names and values still fits in the block. The rule is that of Redis,
// because block boundaries determine what XTRIM with "~" leaves.
func (b *streamBlock) hasRoom(pairs [][]byte, l *encodingLimits) bool {
	return b.live+b.deleted < l.streamEntries && len(b.b)+listpackFrame+lineBytes(pairs) < l.streamBytes
}

// add appends an entry, where pairs alternates field names and values. The caller must own the block's bytes: see
// stream.own.
func (b *streamBlock) add(id streamID, pairs [][]byte) {
	flags, elements := int64(0), 4+len(pairs)
	if b.hasNames(pairs) {
		flags, elements = sharesNames, 3+len(pairs)/2
	}
	buf := rdbenc.AppendListpackInt(b.b, flags)
	buf = rdbenc.AppendListpackInt(buf, int64(id.ms-b.first.ms))
	buf = rdbenc.AppendListpackInt(buf, int64(id.seq-b.first.seq))
	if flags == 0 {
		buf = rdbenc.AppendListpackInt(buf, int64(len(pairs)/2))
	}
	for i, s := range pairs {
		if flags == 0 || i%2 == 1 {
			buf = rdbenc.AppendListpack(buf, s)
		}
	}
	b.b = rdbenc.AppendListpackInt(buf, int64(elements))
	b.elements += elements + 1
	b.live++
}

// hasNames reports whether the field names in pairs (alternating names and values) equal the block's shared field
// names.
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

// shrink releases the spare capacity of a block that will get no more entries.
func (b *streamBlock) shrink() {
	if cap(b.b)-len(b.b) > len(b.b)/16 {
		b.b = slices.Clone(b.b)
	}
}

// listpack returns the block as a complete listpack, with header, entry counts and terminator, as RDB files store it.
func (b *streamBlock) listpack() []byte {
	const manyElements = 65535 // header value for an unknown element count, which Redis then computes by scanning
	lp := make([]byte, 6, listpackFrame+16+len(b.b))
	lp = rdbenc.AppendListpackInt(rdbenc.AppendListpackInt(lp, int64(b.live)), int64(b.deleted))
	lp = append(append(lp, b.b...), 0xff)
	binary.LittleEndian.PutUint32(lp, uint32(len(lp)))
	binary.LittleEndian.PutUint16(lp[4:], uint16(min(b.elements+2, manyElements)))
	return lp
}

// streamEntry is a decoded reference to an entry in a stream block. It is valid until the block changes.
type streamEntry struct {
	id      streamID
	deleted bool
	fields  int
	block   []byte
	start   int // offset in block of the entry's flags, its first element
	names   int // offset in block of the shared field names; 0 if each name precedes its value in the entry
	values  int // offset in block of the entry's first value, or of its first name if it has its own names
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
			flags := rdbenc.ListpackNextInt(&d)
			e.deleted = flags&isDeleted != 0
			e.id.ms = b.first.ms + uint64(rdbenc.ListpackNextInt(&d))
			e.id.seq = b.first.seq + uint64(rdbenc.ListpackNextInt(&d))
			elements := e.fields
			if flags&sharesNames == 0 {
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

// pairs calls visit with the name and the value of each field of the entry. The slices are valid only during that call.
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

// streamEntry appends a stream entry to the reply: its id, and a flat array of field names and values.
func (b *Builder) streamEntry(e *streamEntry) {
	b.Array(2)
	b.streamID(e.id)
	b.Array(2 * e.fields)
	e.pairs(func(name, value []byte) {
		b.Bulk(name)
		b.Bulk(value)
	})
}
