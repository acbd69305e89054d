package rdbenc

import (
	"fmt"

	"holdfast/fsm/wire"
)

// UnpackZipmap unpacks Redis's zipmap, the form of small hashes before Redis 2.6. It visits
// names and values in turn:
//
//	count u8, 254 for many | { length | name | length | unused u8 | value | unused bytes } | 0xff
//
// A length is one byte below 254, or 254 and 4 bytes.
func UnpackZipmap(blob []byte, visit func(element []byte) error) error {
	d := wire.Decoder{Buf: blob}
	n, count := d.Byte(), 0
	for d.Left() > 0 && blob[d.At] != 0xff {
		from := d.At
		name := d.Fixed(zipmapLength(&d))
		size := zipmapLength(&d)
		unused := d.Byte()
		value := d.Fixed(size)
		d.Fixed(int(unused))
		if d.Err != nil {
			return Corrupt("zipmap", blob, from, "truncated field")
		}
		for _, element := range [][]byte{name, value} {
			if err := visit(element); err != nil {
				return err
			}
		}
		count++
	}
	if d.Left() != 1 {
		return Corrupt("zipmap", blob, d.At, "missing or misplaced terminator")
	}
	if n < 254 && int(n) != count {
		return Corrupt("zipmap", blob, 0, fmt.Sprintf("header declares %d fields, found %d", n, count))
	}
	return nil
}

func zipmapLength(d *wire.Decoder) int {
	switch n := d.Byte(); n {
	case 254:
		return int(littleEndian(d, 4))
	case 255:
		d.Fail()
		return 0
	default:
		return int(n)
	}
}
