package session

import (
	"encoding/binary"

	"holdfast/fsm/wire"
)

// An index and the fences are encoded in pieces of some 50 KB, so that neither side needs a copy of the whole. Equal
// content gives equal pieces, and none if it is empty. Hashes take 8 bytes each.
//
//	piece   { pass | record | check }, or { fence }
//	pass    'p' | incomplete | cursor
//	record  'r' | id | user | began | asked | limit | named | unreadable | adopted | unread
//	check   'c' | at | user
//	fence   id | user | until | database
const pieceBytes = 48 << 10

type encoder struct {
	wire.Encoder
	write func(piece []byte)
}

func (e *encoder) hashes(hashes ...uint64) {
	for _, h := range hashes {
		e.Buf = binary.BigEndian.AppendUint64(e.Buf, h)
	}
}

// flush writes the piece if it is longer than so many bytes.
func (e *encoder) flush(bytes int) {
	if len(e.Buf) > bytes {
		e.write(e.Buf)
		e.Buf = e.Buf[:0]
	}
}

type decoder struct{ wire.Decoder }

func (d *decoder) hash() uint64 {
	if b := d.Fixed(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (d *decoder) id() ID     { return ID{Handle(d.hash()), d.hash()} }
func (d *decoder) user() User { return User{d.hash(), d.hash()} }

func (d *decoder) time() int64 {
	at := int64(d.Uint())
	if at < 0 {
		d.Fail()
	}
	return at
}

// Freeze captures the index without copying its records. The result writes the pieces, at any later time and concurrently
// with changes; a piece is valid during the call.
func (x *Index) Freeze() func(write func(piece []byte)) {
	pass, records, checks := x.Pass, x.records.frozen(), x.checks.frozen()
	return func(write func([]byte)) {
		e := encoder{write: write}
		if pass.Running {
			e.Byte('p')
			e.Bool(pass.Incomplete)
			e.hashes(pass.Cursor)
		}
		for r := range records.from(Record{}) {
			e.Byte('r')
			e.hashes(uint64(r.Handle), r.Hash, r.User[0], r.User[1])
			e.Uint(uint64(r.Began))
			e.Uint(uint64(r.Asked))
			e.Byte(byte(r.Limit))
			for _, flag := range [...]bool{r.Named, r.Unreadable, r.Adopted, r.Unread} {
				e.Bool(flag)
			}
			e.flush(pieceBytes)
		}
		for c := range checks.from(Check{}) {
			e.Byte('c')
			e.Uint(uint64(c.At))
			e.hashes(c.User[:]...)
			e.flush(pieceBytes)
		}
		e.flush(0)
	}
}

// Decode adds the content of a piece.
func (x *Index) Decode(piece []byte) error {
	d := decoder{wire.Decoder{Buf: piece}}
	for d.Left() > 0 && d.Err == nil {
		switch d.Byte() {
		case 'p':
			x.Pass = Pass{true, d.Bool(), d.hash()}
		case 'r':
			r := Record{d.id(), d.user(), d.time(), d.time(), Limit(d.Byte()), d.Bool(), d.Bool(), d.Bool(), d.Bool()}
			if x.put(r); r.Limit > Probation {
				d.Fail()
			}
		case 'c':
			x.checks.put(Check{d.time(), d.user()})
		default:
			d.Fail()
		}
	}
	return d.Err
}

// Freeze is like Index.Freeze.
func (f *Fences) Freeze() func(write func(piece []byte)) {
	fences := f.byKey.frozen()
	return func(write func([]byte)) {
		e := encoder{write: write}
		for one := range fences.from(Fence{}) {
			e.hashes(uint64(one.Handle), one.Hash, one.User[0], one.User[1])
			e.Uint(uint64(one.Until))
			e.Byte(one.DB)
			e.flush(pieceBytes)
		}
		e.flush(0)
	}
}

// Decode adds the content of a piece.
func (f *Fences) Decode(piece []byte) error {
	d := decoder{wire.Decoder{Buf: piece}}
	for d.Left() > 0 && d.Err == nil {
		f.put(Fence{d.id(), d.user(), d.time(), d.Byte()})
	}
	return d.Err
}
