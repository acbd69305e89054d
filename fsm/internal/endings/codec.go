package endings

import (
	"encoding/binary"
	"slices"

	"holdfast/fsm/session"
	"holdfast/fsm/wire"
)

// A Log is encoded in pieces, so that neither the writer nor the reader of a snapshot needs a copy of the whole. Hashes
// take 8 bytes each.
//
//	piece        { 's' | since, or coverage, or trace, or wave, or item, or 'q' | number of a queue | item }
//	coverage     'p' | prefix | since
//	trace        't' | at | until | cause | database | label
//	wave         'w' | cause | command | by | through
//	item         block, or 'm' | piece of the session.Members of the block before
//	block        'c' (closed), 'b' (bulk) or 'o' (open) | opened | count | { label } | count | { row }
//	label        prefix | app | command | by
//	row          user | handle | at | began | label | cause | database
//	deletions    { user | handle | successor | at | began | due | cause | database | label }
//	successions  { user | from | to | began | due | database }
//
// Queues are numbered in the order of Log.queues, and an item without a number belongs to the first.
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
	for _, c := range l.coverage {
		e.Byte('p')
		e.String(c.prefix)
		e.Uint(uint64(c.since))
		flush(pieceBytes)
	}
	for _, trace := range l.traces {
		e.trace(&trace)
		flush(pieceBytes)
	}
	for _, w := range l.waves {
		e.wave(&w)
	}
	for number, q := range slices.Collect(l.queues) {
		e.queue(q, number, func() { flush(pieceBytes) })
	}
	flush(0)
}

func (e *encoder) trace(trace *Entry) {
	e.Byte('t')
	e.Uint(uint64(trace.At))
	e.Uint(uint64(trace.Until))
	e.Byte(byte(trace.Cause))
	e.Byte(trace.DB)
	e.label(trace.Label)
}

func (e *encoder) wave(w *wave) {
	e.Byte('w')
	e.Byte(byte(w.cause))
	e.String(w.command)
	e.String(w.by)
	e.Uint(uint64(w.through))
}

// queue encodes the items of a queue, and calls mayFlush wherever a piece may end.
func (e *encoder) queue(q *queue, number int, mayFlush func()) {
	beginItem := func() {
		if number > 0 {
			e.Byte('q')
			e.Uint(uint64(number))
		}
	}
	for _, b := range q.closed {
		beginItem()
		if !b.isBulk {
			e.block('c', b)
			mayFlush()
			continue
		}
		e.block('b', b)
		b.members.Encode(func(piece []byte) {
			beginItem()
			e.Byte('m')
			e.Bytes(piece)
			mayFlush()
		})
	}
	if len(q.open.rows) > 0 {
		beginItem()
		e.block('o', &q.open)
	}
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
	if int(c&^causeFlags) >= len(causeNames) {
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
		switch tag := d.Byte(); tag {
		case 's':
			l.since = int64(d.Uint())
		case 'p':
			l.coverage = append(l.coverage, coverage{d.String(), int64(d.Uint())})
		case 't':
			trace := Entry{At: int64(d.Uint()), Until: int64(d.Uint()), Cause: d.cause() &^ causeFlags, DB: d.Byte(), Label: d.label()}
			trace.Unlisted = true
			l.traces = append(l.traces, trace)
		case 'w':
			l.decodeWave(&d)
		case 'q':
			l.decodeNumberedItem(&d)
		default:
			l.singles.decodeItem(&d, tag)
		}
	}
	return d.Err
}

func (l *Log) decodeWave(d *decoder) {
	w := wave{class: class{d.cause(), d.String(), d.String()}, through: int64(d.Uint())}
	if l.waveOf(w.class) != nil || len(l.waves) == maxWaves {
		d.Fail()
		return
	}
	l.waves = append(l.waves, w)
}

func (l *Log) decodeNumberedItem(d *decoder) {
	queues, number := slices.Collect(l.queues), d.Uint()
	if number >= uint64(len(queues)) {
		d.Fail()
		return
	}
	queues[number].decodeItem(d, d.Byte())
}

func (q *queue) decodeItem(d *decoder, tag byte) {
	switch tag {
	case 'c':
		q.open = *d.block()
		q.closeBlock()
	case 'b':
		b := d.block()
		b.isBulk = true
		q.append(b)
	case 'm':
		q.decodeMembers(d)
	case 'o':
		q.open = *d.block()
	default:
		d.Fail()
	}
}

func (q *queue) decodeMembers(d *decoder) {
	if len(q.closed) == 0 {
		d.Fail()
		return
	}
	members := &q.closed[len(q.closed)-1].members
	before := members.Bytes()
	if members.Decode(d.Bytes()) != nil {
		d.Fail()
	}
	q.bytes += members.Bytes() - before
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
		e.Byte(byte(held.storedCause()))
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
		held.setStoredCause(in.cause())
		held.DB, held.Label = in.Byte(), in.label()
		if held.Cause >= Counted || len(d.held) == maxDeletions {
			in.Fail()
		}
		d.held = append(d.held, held)
	}
	return in.Err
}

// EncodeSuccessions serializes the successions, or returns nil if there are none.
func (d *Deletions) EncodeSuccessions() []byte {
	var e encoder
	for _, s := range d.successions {
		e.hash(s.User)
		e.hash(uint64(s.From))
		e.hash(uint64(s.To))
		e.Uint(uint64(s.Began))
		e.Uint(uint64(s.due))
		e.Byte(s.DB)
	}
	return e.Buf
}

// DecodeSuccessions adds the successions that EncodeSuccessions has serialized.
func (d *Deletions) DecodeSuccessions(data []byte) error {
	in := decoder{wire.Decoder{Buf: data}}
	for in.Left() > 0 && in.Err == nil {
		var s succession
		s.User, s.From, s.To = in.hash(), session.Handle(in.hash()), session.Handle(in.hash())
		s.Began, s.due, s.DB = int64(in.Uint()), int64(in.Uint()), in.Byte()
		if len(d.successions) == maxDeletions {
			in.Fail()
		}
		d.successions = append(d.successions, s)
	}
	return in.Err
}
