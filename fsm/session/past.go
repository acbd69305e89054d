package session

import "holdfast/fsm/wire"

// Past is what a session takes along when it returns from a backup.
type Past struct {
	Record       // without its ID and Group, which follow from where it arrives
	Seen   int64 // the last use
}

// Encode returns record | seen, with the record as in an index.
func (p Past) Encode() []byte {
	p.ID, p.Group = ID{}, 0
	var e encoder
	e.record(p.Record)
	e.Uint(uint64(p.Seen))
	return e.Buf
}

// Decode reads what Encode has returned, and reports whether it is a past that a session can have.
func (p *Past) Decode(data []byte) bool {
	d := decoder{wire.Decoder{Buf: data}}
	tag := d.Byte()
	p.Record = d.record(tag)
	p.Seen = d.time()
	whole := d.Err == nil && d.Left() == 0 && (tag == 'r' || tag == 'R')
	return whole && p.Traits < Unmarked<<1 && !(p.Named && p.User == Nobody)
}
