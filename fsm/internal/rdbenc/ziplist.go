package rdbenc

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"holdfast/fsm/wire"
)

// UnpackZiplist unpacks Redis's ziplist, the predecessor of the listpack:
//
//	bytes u32 | offset of the last element u32 | count u16, 65535 for many |
//	{ size of the element before | element } | 0xff
//
// A size is one byte, or 0xfe and 4 bytes.
func UnpackZiplist(blob []byte, visit func(element []byte) error) error {
	if len(blob) < 11 {
		return Corrupt("ziplist", blob, len(blob), "truncated header")
	}
	if size := binary.LittleEndian.Uint32(blob); uint64(size) != uint64(len(blob)) {
		return Corrupt("ziplist", blob, 0, fmt.Sprintf("header declares %d bytes", size))
	}
	d := wire.Decoder{Buf: blob, At: 10}
	count, last, before := 0, 10, 0
	var digits [20]byte
	for d.Left() > 0 && blob[d.At] != 0xff {
		last = d.At
		size := int(d.Byte())
		if size == 0xfe {
			size = int(littleEndian(&d, 4))
		}
		if d.Err == nil && size != before {
			return Corrupt("ziplist", blob, last, fmt.Sprintf("previous element has %d bytes, not %d", before, size))
		}
		element, ok := ziplistElement(&d, digits[:0])
		if !ok {
			return Corrupt("ziplist", blob, last, "invalid or truncated element")
		}
		before = d.At - last
		if err := visit(element); err != nil {
			return err
		}
		count++
	}
	if d.Left() != 1 {
		return Corrupt("ziplist", blob, d.At, "missing or misplaced terminator")
	}
	if tail := binary.LittleEndian.Uint32(blob[4:]); uint64(tail) != uint64(last) {
		return Corrupt("ziplist", blob, 4, fmt.Sprintf("header puts the last element at %d, found at %d", tail, last))
	}
	if n := int(binary.LittleEndian.Uint16(blob[8:])); n != 65535 && n != count {
		return Corrupt("ziplist", blob, 8, fmt.Sprintf("header declares %d elements, found %d", n, count))
	}
	return nil
}

// ziplistElement decodes a ziplist element, whose first byte gives its encoding. An integer is formatted in decimal
// into the buffer digits.
func ziplistElement(d *wire.Decoder, digits []byte) (element []byte, ok bool) {
	first := d.Byte()
	var n int64
	switch {
	case first < 0x40:
		element = d.Fixed(int(first))
		return element, d.Err == nil
	case first < 0x80:
		element = d.Fixed(int(first&0x3f)<<8 | int(d.Byte()))
		return element, d.Err == nil
	case first == 0x80:
		var size uint32
		if b := d.Fixed(4); b != nil {
			size = binary.BigEndian.Uint32(b)
		}
		element = d.Fixed(int(size))
		return element, d.Err == nil
	case first == 0xc0:
		n = int64(int16(littleEndian(d, 2)))
	case first == 0xd0:
		n = int64(int32(littleEndian(d, 4)))
	case first == 0xe0:
		n = int64(littleEndian(d, 8))
	case first == 0xf0:
		n = int64(int32(littleEndian(d, 3))<<8) >> 8
	case first == 0xfe:
		n = int64(int8(d.Byte()))
	case first > 0xf0 && first < 0xfe: // an integer from 0 to 12, stored in the encoding byte itself
		n = int64(first) - 0xf1
	default:
		return nil, false
	}
	return strconv.AppendInt(digits, n, 10), d.Err == nil
}
