package rdbenc

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"holdfast/fsm/wire"
)

// UnpackIntset unpacks Redis's intset, a list of integers in ascending order:
//
//	width u32: 2, 4 or 8 | count u32 | { integer of that width }
func UnpackIntset(blob []byte, visit func(element []byte) error) error {
	if len(blob) < 8 {
		return Corrupt("intset", blob, len(blob), "truncated header")
	}
	width := binary.LittleEndian.Uint32(blob)
	if width != 2 && width != 4 && width != 8 {
		return Corrupt("intset", blob, 0, fmt.Sprintf("integers of %d bytes", width))
	}
	count := binary.LittleEndian.Uint32(blob[4:])
	if uint64(len(blob)) != 8+uint64(count)*uint64(width) {
		return Corrupt("intset", blob, 4, fmt.Sprintf("%d integers of %d bytes", count, width))
	}
	var digits [20]byte
	var previous int64
	unused := 64 - 8*width // high bits of an int64 that sign extension must fill
	for d := (wire.Decoder{Buf: blob, At: 8}); d.Left() > 0; {
		at := d.At
		n := int64(littleEndian(&d, int(width))<<unused) >> unused
		if at > 8 && n <= previous {
			return Corrupt("intset", blob, at, "integers out of order")
		}
		if err := visit(strconv.AppendInt(digits[:0], n, 10)); err != nil {
			return err
		}
		previous = n
	}
	return nil
}
