// Package wire encodes and decodes the fields of log entries, of AUX fields in snapshots
// and of the messages between nodes:
//
//	number         uvarint
//	string, bytes  length as a number, then the bytes
//	boolean        one byte: 0 is false
//	list           count as a number, then the elements
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrMalformed is wrapped by the error of a Decoder, which names the offset.
var ErrMalformed = errors.New("malformed field")

// Encoder appends fields to Buf.
type Encoder struct{ Buf []byte }

func (e *Encoder) Uint(v uint64)   { e.Buf = binary.AppendUvarint(e.Buf, v) }
func (e *Encoder) Byte(b byte)     { e.Buf = append(e.Buf, b) }
func (e *Encoder) Bytes(b []byte)  { e.Uint(uint64(len(b))); e.Buf = append(e.Buf, b...) }
func (e *Encoder) String(s string) { e.Uint(uint64(len(s))); e.Buf = append(e.Buf, s...) }

func (e *Encoder) Bool(b bool) {
	if b {
		e.Byte(1)
	} else {
		e.Byte(0)
	}
}

// Decoder reads the fields that an Encoder wrote. The first malformed field sets Err. From
// then on every method returns zero.
type Decoder struct {
	Buf []byte
	At  int // offset of the next field in Buf
	Err error
}

func (d *Decoder) Uint() uint64 {
	if d.Err != nil {
		return 0
	}
	if d.At < len(d.Buf) && d.Buf[d.At] < 0x80 { // the common case: a number that fits into one byte
		d.At++
		return uint64(d.Buf[d.At-1])
	}
	v, n := binary.Uvarint(d.Buf[d.At:])
	if n <= 0 {
		d.Fail()
		return 0
	}
	d.At += n
	return v
}

// Bytes reads a length-prefixed byte string. The result aliases Buf; it is not a copy.
func (d *Decoder) Bytes() []byte {
	var n uint64
	if d.At < len(d.Buf) && d.Buf[d.At] < 0x80 && d.Err == nil { // as in Uint, which is too large to be inlined
		n = uint64(d.Buf[d.At])
		d.At++
	} else {
		n = d.Uint()
	}
	if d.Err != nil || n > uint64(d.Left()) {
		d.Fail()
		return nil
	}
	from := d.At
	d.At += int(n)
	return d.Buf[from:d.At:d.At]
}

func (d *Decoder) String() string { return string(d.Bytes()) }

func (d *Decoder) Bool() bool { return d.Byte() != 0 }

// Byte reads a single byte, which has no length before it.
func (d *Decoder) Byte() byte {
	if b := d.Fixed(1); b != nil {
		return b[0]
	}
	return 0
}

// Fixed returns the next n bytes, which have no length before them. They are a part of the
// message, not a copy.
func (d *Decoder) Fixed(n int) []byte {
	if d.Err != nil || n > d.Left() {
		d.Fail()
		return nil
	}
	b := d.Buf[d.At : d.At+n : d.At+n]
	d.At += n
	return b
}

// Count reads the number of elements that follow. Each takes at least one byte, so a number
// beyond the end of the message is malformed: it is safe to allocate memory for Count
// elements.
func (d *Decoder) Count() int {
	n := d.Uint()
	if n > uint64(d.Left()) {
		d.Fail()
		return 0
	}
	return int(n)
}

// Left returns the number of bytes that have not been read yet.
func (d *Decoder) Left() int { return len(d.Buf) - d.At }

// Fail marks the message as malformed, for callers that find an impossible value.
func (d *Decoder) Fail() {
	if d.Err == nil {
		d.Err = fmt.Errorf("%w at offset %d", ErrMalformed, d.At)
	}
}
