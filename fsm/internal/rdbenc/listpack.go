package rdbenc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"

	"holdfast/fsm/wire"
)

// UnpackListpack unpacks Redis's listpack:
//
//	bytes u32 | count u16, 65535 for many | { element | its length, backwards } | 0xff
//
// The length after an element is for reading backwards: see AppendListpackBackLength.
func UnpackListpack(blob []byte, visit func(element []byte) error) error {
	if len(blob) < 7 {
		return Corrupt("listpack", blob, len(blob), "truncated header")
	}
	if size := binary.LittleEndian.Uint32(blob); uint64(size) != uint64(len(blob)) {
		return Corrupt("listpack", blob, 0, fmt.Sprintf("header declares %d bytes", size))
	}
	d := wire.Decoder{Buf: blob, At: 6}
	count := 0
	var digits [20]byte
	for d.Left() > 0 && blob[d.At] != 0xff {
		from := d.At
		element, ok := listpackElement(&d, digits[:0])
		if !ok {
			return Corrupt("listpack", blob, from, fmt.Sprintf("invalid element starting with %#x", blob[from]))
		}
		end := d.At
		if back := AppendListpackBackLength(nil, end-from); !bytes.Equal(d.Fixed(len(back)), back) {
			return Corrupt("listpack", blob, end, "element back-length mismatch")
		}
		if err := visit(element); err != nil {
			return err
		}
		count++
	}
	if d.Left() != 1 {
		return Corrupt("listpack", blob, d.At, "missing or misplaced terminator")
	}
	if n := int(binary.LittleEndian.Uint16(blob[4:])); n != 65535 && n != count {
		return Corrupt("listpack", blob, 4, fmt.Sprintf("header declares %d elements, found %d", n, count))
	}
	return nil
}

// listpackElement decodes a listpack element as text, without consuming the length that follows it (the back-length).
// An integer is formatted in decimal into the buffer digits.
func listpackElement(d *wire.Decoder, digits []byte) (element []byte, ok bool) {
	text, n, ok := ListpackValue(d)
	if ok && text == nil {
		text = strconv.AppendInt(digits, n, 10)
	}
	return text, ok
}

// ListpackValue decodes a listpack element, without consuming the length that follows it (the back-length). The element
// is the integer n if text is nil. ok is false if the element is invalid or truncated.
func ListpackValue(d *wire.Decoder) (text []byte, n int64, ok bool) {
	first := d.Byte()
	switch {
	case first < 0x80: // 7-bit unsigned integer
		n = int64(first)
	case first < 0xc0:
		text = d.Fixed(int(first & 0x3f))
	case first < 0xe0: // 13-bit signed integer
		n = int64(int16(uint16(first)<<11|uint16(d.Byte())<<3)) >> 3
	case first < 0xf0:
		text = d.Fixed(int(first&0xf)<<8 | int(d.Byte()))
	case first == 0xf0:
		text = d.Fixed(int(littleEndian(d, 4)))
	case first == 0xf1:
		n = int64(int16(littleEndian(d, 2)))
	case first == 0xf2:
		n = int64(int32(littleEndian(d, 3))<<8) >> 8
	case first == 0xf3:
		n = int64(int32(littleEndian(d, 4)))
	case first == 0xf4:
		n = int64(littleEndian(d, 8))
	default:
		return nil, 0, false
	}
	return text, n, d.Err == nil
}

// AppendListpack appends a listpack element, followed by its length (the back-length). Like Redis, it stores a string
// that is a canonical decimal integer as an integer.
func AppendListpack(buf, element []byte) []byte {
	if n, ok := wire.ParseInt(element); ok {
		return AppendListpackInt(buf, n)
	}
	from := len(buf)
	switch n := len(element); {
	case n < 1<<6:
		buf = append(buf, 0x80|byte(n))
	case n < 1<<12:
		buf = append(buf, 0xe0|byte(n>>8), byte(n))
	default:
		buf = binary.LittleEndian.AppendUint32(append(buf, 0xf0), uint32(n))
	}
	buf = append(buf, element...)
	return AppendListpackBackLength(buf, len(buf)-from)
}

// AppendListpackInt appends an integer as a listpack element in its shortest encoding, followed by its length (the
// back-length).
func AppendListpackInt(buf []byte, n int64) []byte {
	from := len(buf)
	switch {
	case 0 <= n && n < 1<<7:
		buf = append(buf, byte(n))
	case -1<<12 <= n && n < 1<<12:
		buf = append(buf, 0xc0|byte(n>>8)&0x1f, byte(n))
	case n == int64(int16(n)):
		buf = binary.LittleEndian.AppendUint16(append(buf, 0xf1), uint16(n))
	case -1<<23 <= n && n < 1<<23:
		buf = append(buf, 0xf2, byte(n), byte(n>>8), byte(n>>16))
	case n == int64(int32(n)):
		buf = binary.LittleEndian.AppendUint32(append(buf, 0xf3), uint32(n))
	default:
		buf = binary.LittleEndian.AppendUint64(append(buf, 0xf4), uint64(n))
	}
	return AppendListpackBackLength(buf, len(buf)-from)
}

// littleEndian reads a little-endian unsigned integer of n bytes.
func littleEndian(d *wire.Decoder, n int) (v uint64) {
	for i, b := range d.Fixed(n) {
		v |= uint64(b) << (8 * i)
	}
	return v
}

// AppendListpackBackLength appends the back-length that follows a listpack element of n bytes, for readers that
// traverse backwards. Each byte holds 7 bits of n, with the lowest bits in the last byte. All bytes except the first
// have the top bit set.
func AppendListpackBackLength(buf []byte, n int) []byte {
	bytes := ListpackBackBytes(n)
	buf = append(buf, byte(n>>(7*(bytes-1)))&0x7f)
	for i := bytes - 2; i >= 0; i-- {
		buf = append(buf, byte(n>>(7*i))|0x80)
	}
	return buf
}

// ListpackBackBytes returns the size in bytes of the back-length that follows a listpack element of n bytes. Each byte
// holds 7 bits of n. Like Redis, it uses one byte more than necessary for an n that would set all bits of two or more
// bytes, such as 16383.
func ListpackBackBytes(n int) int {
	bytes := 1
	for ; n > 127 && n >= 1<<(7*bytes)-1; bytes++ {
	}
	return bytes
}

// ListpackNext reads the next element of a listpack that is known to be valid, as text. An integer is formatted in
// decimal into the buffer digits.
func ListpackNext(d *wire.Decoder, digits []byte) []byte {
	from := d.At
	element, _ := listpackElement(d, digits)
	d.At += ListpackBackBytes(d.At - from)
	return element
}

// ListpackNextInt reads the next element of a listpack that is known to be valid, as an integer. It returns 0 for a
// string element.
func ListpackNextInt(d *wire.Decoder) int64 {
	from := d.At
	_, n, _ := ListpackValue(d)
	d.At += ListpackBackBytes(d.At - from)
	return n
}

// ListpackSkip skips a number of elements in a listpack that is known to be valid.
func ListpackSkip(d *wire.Decoder, elements int) {
	for range elements {
		ListpackNextInt(d)
	}
}
