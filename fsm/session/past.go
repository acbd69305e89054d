package session

import "holdfast/fsm/wire"

// Past is the history that a session keeps when it is restored from a backup: its index record and its last use.
type Past struct {
	Record       // the index record, without ID, Group and Used, which depend on where the session is restored
	Seen   int64 // time of the session's last use, in Unix milliseconds
}

// Encode serializes p as record | seen, with the record encoded as in an Index.
func (p Past) Encode() []byte {
	p.ID, p.Group, p.Used = ID{}, 0, 0
	p.Traits &= portableTraits
	var e encoder
	e.record(p.Record)
	e.Uint(uint64(p.Seen))
	return e.Buf
}

// Decode parses what Encode has returned, and reports whether data is well-formed and describes a possible session.
func (p *Past) Decode(data []byte) bool {
	d := decoder{wire.Decoder{Buf: data}}
	tag := d.Byte()
	p.Record = d.record(tag)
	p.Seen = d.time()
	whole := d.Err == nil && d.Left() == 0 && (tag == 'r' || tag == 'R')
	return whole && p.Traits&^portableTraits == 0 && !(p.Named && p.User == Nobody)
}
