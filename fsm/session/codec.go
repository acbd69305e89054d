package session

import (
	"encoding/binary"

	"holdfast/fsm/wire"
)

// Constants of the snapshot encoding. An Index and Fences are encoded in pieces of about 50 KB, so that neither the
// writer nor the reader needs a copy of the whole. Equal content gives equal pieces, and empty content gives none.
// Hashes take 8 bytes each.
//
//	piece   { pass | record | check | revoke | numbers | spared | origin }, or { fence }
//	pass    'p', or 'P' if it keeps values | incomplete | cursor
//	record  'r' | id | user | began | asked | limit | named | unreadable | adopted | unread
//	        'R' | the same | traits | group
//	        'E' | the same as 'R' | used
//	check   'c' | at | user
//	revoke  'v' | job | number | at | by | count | { prefix | kind | value } | count | { pattern } | user | before |
//	        has exception | [ handle ] | has prefix | [ prefix ]
//	numbers 'n' | the last revoke | the last fenced revoke
//	spared  's' | id | number
//	origin  'o' | id | user
//	fence   id | user | until | database
//	        id | user | until | database + extended | dormant + blind + evictable + final + has began | readable |
//	        marked | since | [ began ]
//
// A fence's database is one byte: its number, or anyDatabase. A number of wideDatabase or more is written as the byte
// wideDatabase, followed by a byte with the number.
const (
	pieceBytes   = 48 << 10
	extended     = 0x80
	anyDatabase  = 0x7f
	wideDatabase = 0x7e

	dormantBit   = 1
	blindBit     = 2
	evictableBit = 4
	finalBit     = 8
	beganBit     = 16
)

type encoder struct {
	wire.Encoder
	write func(piece []byte)
}

func (e *encoder) hashes(hashes ...uint64) {
	for _, h := range hashes {
		e.Buf = binary.BigEndian.AppendUint64(e.Buf, h)
	}
}

func (e *encoder) flags(flags ...bool) {
	for _, flag := range flags {
		e.Bool(flag)
	}
}

func (e *encoder) record(r Record) {
	tag := byte('r')
	switch {
	case r.Used != 0:
		tag = 'E'
	case r.Group != 0 || r.Traits != 0:
		tag = 'R'
	}
	e.Byte(tag)
	e.hashes(uint64(r.Handle), r.Hash, r.User[0], r.User[1])
	e.Uint(uint64(r.Began))
	e.Uint(uint64(r.Asked))
	e.Byte(byte(r.Limit))
	e.flags(r.Named, r.Unreadable, r.Adopted, r.Unread)
	if tag != 'r' {
		e.Byte(byte(r.Traits))
		e.Uint(uint64(r.Group))
	}
	if tag == 'E' {
		e.Uint(uint64(r.Used))
	}
}

func (e *encoder) revoke(v *Revoke) {
	e.Byte('v')
	e.Uint(v.Job)
	e.Uint(v.number)
	e.Uint(uint64(v.At))
	e.String(v.By)
	e.Uint(uint64(len(v.Policies)))
	for _, p := range v.Policies {
		e.String(p.Prefix)
		e.String(p.Kind)
		e.String(p.Value)
	}
	e.Uint(uint64(len(v.Patterns)))
	for _, pattern := range v.Patterns {
		e.String(pattern)
	}
	e.hashes(v.User[:]...)
	e.Uint(uint64(v.Before))
	e.Bool(v.Except != nil)
	if v.Except != nil {
		e.hashes(uint64(*v.Except))
	}
	e.Bool(v.Prefix != nil)
	if v.Prefix != nil {
		e.String(*v.Prefix)
	}
}

func (e *encoder) fence(f Fence) {
	e.hashes(uint64(f.Handle), f.Hash, f.User[0], f.User[1])
	e.Uint(uint64(f.Until))
	if f.Since == 0 {
		e.database(f.DB, 0)
		return
	}
	e.database(f.DB, extended)
	var bits byte
	if f.Dormant {
		bits |= dormantBit
	}
	if f.Blind {
		bits |= blindBit
	}
	if f.Evictable {
		bits |= evictableBit
	}
	if f.Final {
		bits |= finalBit
	}
	if f.Began != 0 {
		bits |= beganBit
	}
	e.Byte(bits)
	e.flags(f.Readable, f.Marked)
	e.Uint(f.Since)
	if f.Began != 0 {
		e.Uint(uint64(f.Began))
	}
}

func (e *encoder) database(db uint16, flag byte) {
	switch {
	case db == AnyDatabase:
		e.Byte(anyDatabase | flag)
	case db >= wideDatabase:
		e.Byte(wideDatabase | flag)
		e.Byte(byte(db))
	default:
		e.Byte(byte(db) | flag)
	}
}

// flush writes the buffer as one piece of the snapshot encoding if it holds more than the given number of bytes.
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

func (d *decoder) record(tag byte) Record {
	r := Record{ID: d.id(), User: d.user(), Began: d.time(), Asked: d.time(), Limit: Limit(d.Byte()),
		Named: d.Bool(), Unreadable: d.Bool(), Adopted: d.Bool(), Unread: d.Bool()}
	if tag != 'r' {
		r.Traits, r.Group = Traits(d.Byte()), Group(d.Uint()&groupMask)
	}
	if tag == 'E' {
		r.Used = d.time()
	}
	if r.Limit > Probation {
		d.Fail()
	}
	return r
}

func (d *decoder) revoke() Revoke {
	v := Revoke{Job: d.Uint(), number: d.Uint(), At: d.time(), By: d.String()}
	for range d.Count() {
		p := Policy{Prefix: d.String(), Kind: d.String(), Value: d.String()}
		if !IsKind(p.Kind) || CheckValue(p.Kind, p.Value) != nil {
			d.Fail()
			return Revoke{}
		}
		v.Policies = append(v.Policies, p)
	}
	for range d.Count() {
		v.Patterns = append(v.Patterns, d.String())
	}
	v.User, v.Before = d.user(), d.time()
	if d.Bool() {
		v.Except = new(Handle(d.hash()))
	}
	if d.Bool() {
		v.Prefix = new(d.String())
	}
	return v
}

func (d *decoder) fence() Fence {
	f := Fence{ID: d.id(), User: d.user(), Until: d.time()}
	db := d.Byte()
	f.DB = uint16(db &^ extended)
	switch f.DB {
	case anyDatabase:
		f.DB = AnyDatabase
	case wideDatabase:
		f.DB = uint16(d.Byte())
	}
	if db&extended != 0 {
		bits := d.Byte()
		if bits > dormantBit|blindBit|evictableBit|finalBit|beganBit {
			d.Fail()
		}
		f.Dormant, f.Blind = bits&dormantBit != 0, bits&blindBit != 0
		f.Evictable, f.Final = bits&evictableBit != 0, bits&finalBit != 0
		f.Readable, f.Marked, f.Since = d.Bool(), d.Bool(), d.Uint()
		if bits&beganBit != 0 {
			f.Began = d.time()
		}
	}
	return f
}

// Freeze captures the index for a snapshot without copying its records. The returned function encodes it, and may run
// at any later time, concurrently with changes to the index. Each piece is valid only during the call of write.
func (x *Index) Freeze() func(write func(piece []byte)) {
	pass, records, checks := x.Pass, asSet(&x.records).frozen(), asSet(&x.checks).frozen()
	revokes, exemptions := x.revokes, asSet(&x.spared).frozen()
	lastRevoke, fencedUpTo := x.lastRevoke, x.fencedUpTo
	origins := asSet(&x.origins).frozen()
	return func(write func([]byte)) {
		e := encoder{write: write}
		if pass.Running {
			tag := byte('p')
			if pass.KeepsValues {
				tag = 'P'
			}
			e.Byte(tag)
			e.Bool(pass.Incomplete)
			e.hashes(pass.Cursor)
		}
		for r := range records.from(Record{}) {
			e.record(r)
			e.flush(pieceBytes)
		}
		for c := range checks.from(Check{}) {
			e.Byte('c')
			e.Uint(uint64(c.At))
			e.hashes(c.User[:]...)
			e.flush(pieceBytes)
		}
		for _, v := range revokes {
			e.revoke(v)
			e.flush(pieceBytes)
		}
		if lastRevoke != 0 {
			e.Byte('n')
			e.Uint(lastRevoke)
			e.Uint(fencedUpTo)
		}
		for s := range exemptions.from(spared{}) {
			e.Byte('s')
			e.hashes(uint64(s.Handle), s.Hash)
			e.Uint(s.upTo)
			e.flush(pieceBytes)
		}
		for o := range origins.all() {
			e.Byte('o')
			e.hashes(uint64(o.Handle), o.Hash, o.User[0], o.User[1])
			e.flush(pieceBytes)
		}
		e.flush(0)
	}
}

// Decode adds the content of a piece that Freeze has written to the index. For a whole index, a Loader is faster.
func (x *Index) Decode(piece []byte) error {
	return x.decode(piece, func(r Record) { x.put(r) })
}

// decode adds the content of a piece to the index, except that it passes the records to put.
func (x *Index) decode(piece []byte, put func(Record)) error {
	d := decoder{wire.Decoder{Buf: piece}}
	for d.Left() > 0 && d.Err == nil {
		switch tag := d.Byte(); tag {
		case 'p', 'P':
			x.Pass = Pass{true, d.Bool(), d.hash(), tag == 'P'}
		case 'r', 'R', 'E':
			put(d.record(tag))
		case 'c':
			asSet(&x.checks).put(Check{d.time(), d.user()})
		case 'v':
			x.addRevoke(d.revoke())
		case 'n':
			x.lastRevoke, x.fencedUpTo = d.Uint(), d.Uint()
		case 's':
			asSet(&x.spared).put(spared{d.id(), d.Uint()})
		case 'o':
			x.replaceOrigins(d.id(), nil, []User{d.user()})
		default:
			d.Fail()
		}
	}
	return d.Err
}

// Clone returns an independent copy of the index.
func (x *Index) Clone() (clone Index) {
	loader := Loader{&clone}
	x.Freeze()(func(piece []byte) { _ = loader.Decode(piece) })
	loader.Finish()
	return clone
}

// Clone returns an independent copy of the fences.
func (f *Fences) Clone() (clone Fences) {
	f.Freeze()(func(piece []byte) { _ = clone.Decode(piece) })
	return clone
}

// Freeze captures the fences for a snapshot, as Index.Freeze does for an index.
func (f *Fences) Freeze() func(write func(piece []byte)) {
	fences := asSet(&f.byKey).frozen()
	return func(write func([]byte)) {
		e := encoder{write: write}
		for one := range fences.from(Fence{}) {
			e.fence(one)
			e.flush(pieceBytes)
		}
		e.flush(0)
	}
}

// Decode adds the fences in a piece that Freeze has written.
func (f *Fences) Decode(piece []byte) error {
	d := decoder{wire.Decoder{Buf: piece}}
	for d.Left() > 0 && d.Err == nil {
		f.put(d.fence())
	}
	return d.Err
}
