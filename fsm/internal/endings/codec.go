package endings

import (
	"encoding/binary"

	"holdfast/fsm/session"
	"holdfast/fsm/wire"
)

// A Log is encoded in pieces, so that neither the writer nor the reader of a snapshot needs a copy of the whole. Hashes
// take 8 bytes each.
//
//	piece      { 's' | since, or block, or 'm' | piece of the session.Members of the block before }
//	block      'c' (closed), 'b' (bulk) or 'o' (open) | opened | count | { label } | count | { row }
//	label      prefix | app | command | by
//	row        user | handle | at | began | label | cause | database
//	deletions  { user | handle | successor | at | began | due | cause | database | label }
const pieceBytes = 48 << 10

type encoder struct{ wire.Encoder }

func (e *encoder) hash(h uint64) { e.Buf = binary.BigEndian.AppendUint64(e.Buf, h) }

func (e *encoder) label(l Label) {
	for _, text := range []string{l.Prefix, l.App, l.Command, l.By} {
		e.String(text)
	}
}

func (e *encoder) block(tag byte, b *block) {
	e.Byte(tag)
	e.Uint(uint64(b.opened))
	e.Uint(uint64(len(b.labels)))
	for _, l := range b.labels {
		e.label(l)
	}
	e.Uint(uint64(len(b.rows)))
	for _, r := range b.rows {
		e.hash(r.user)
		e.hash(uint64(r.handle))
		e.Uint(uint64(r.at))
		e.Uint(uint64(r.began))
		e.Uint(uint64(r.label))
		e.Byte(byte(r.cause))
		e.Byte(r.db)
	}
}

// Encode passes the log's pieces to write, which must not keep them. Equal logs give equal pieces, and the zero Log none.
func (l *Log) Encode(write func(piece []byte)) {
	var e encoder
	flush := func(above int) {
		if len(e.Buf) > above {
			write(e.Buf)
			e.Buf = e.Buf[:0]
		}
	}
	if l.since != 0 {
		e.Byte('s')
		e.Uint(uint64(l.since))
	}
	for _, b := range l.closed {
		if !b.isBulk {
			e.block('c', b)
			flush(pieceBytes)
			continue
		}
		e.block('b', b)
		b.members.Encode(func(piece []byte) {
			e.Byte('m')
			e.Bytes(piece)
			flush(pieceBytes)
		})
	}
	if len(l.open.rows) > 0 {
		e.block('o', &l.open)
	}
	flush(0)
}

type decoder struct{ wire.Decoder }

func (d *decoder) hash() uint64 {
	if b := d.Fixed(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (d *decoder) label() Label { return Label{d.String(), d.String(), d.String(), d.String()} }

func (d *decoder) cause() Cause {
	c := Cause(d.Byte())
	if int(c&^allDatabases) >= len(causeNames) {
		d.Fail()
	}
	return c
}

func (d *decoder) block() *block {
	b := &block{opened: int64(d.Uint())}
	for range d.Count() {
		b.labels = append(b.labels, d.label())
	}
	for range d.Count() {
		r := row{d.hash(), session.Handle(d.hash()), int64(d.Uint()), uint32(d.Uint()), uint16(d.Uint()), d.cause(), d.Byte()}
		if int(r.label) >= len(b.labels) {
			d.Fail()
			break
		}
		b.rows = append(b.rows, r)
		b.latest = max(b.latest, r.at)
	}
	return b
}

// Decode adds the content of the next piece that Encode has written to the log.
func (l *Log) Decode(piece []byte) error {
	d := decoder{wire.Decoder{Buf: piece}}
	for d.Left() > 0 && d.Err == nil {
		switch d.Byte() {
		case 's':
			l.since = int64(d.Uint())
		case 'c':
			l.open = *d.block()
			l.closeBlock()
		case 'b':
			b := d.block()
			b.isBulk = true
			l.append(b)
		case 'm':
			l.decodeMembers(&d)
		case 'o':
			l.open = *d.block()
		default:
			d.Fail()
		}
	}
	return d.Err
}

func (l *Log) decodeMembers(d *decoder) {
	if len(l.closed) == 0 {
		d.Fail()
		return
	}
	members := &l.closed[len(l.closed)-1].members
	before := members.Bytes()
	if members.Decode(d.Bytes()) != nil {
		d.Fail()
	}
	l.bytes += members.Bytes() - before
}

// Encode serializes the deletions, or returns nil if there are none.
func (d *Deletions) Encode() []byte {
	var e encoder
	for _, held := range d.held {
		e.hash(held.User)
		e.hash(uint64(held.Handle))
		e.hash(uint64(held.successor))
		e.Uint(uint64(held.At))
		e.Uint(uint64(held.Began))
		e.Uint(uint64(held.due))
		e.Byte(byte(held.Cause))
		e.Byte(held.DB)
		e.label(held.Label)
	}
	return e.Buf
}

// Decode adds the deletions that Encode has serialized.
func (d *Deletions) Decode(data []byte) error {
	in := decoder{wire.Decoder{Buf: data}}
	for in.Left() > 0 && in.Err == nil {
		var held deletion
		held.User, held.Handle, held.successor = in.hash(), session.Handle(in.hash()), session.Handle(in.hash())
		held.At, held.Began, held.due = int64(in.Uint()), int64(in.Uint()), int64(in.Uint())
		held.Cause, held.DB, held.Label = in.cause(), in.Byte(), in.label()
		if held.Cause >= Counted || len(d.held) == maxDeletions {
			in.Fail()
		}
		d.held = append(d.held, held)
	}
	return in.Err
}
