package fsm

import (
	"slices"
	"strconv"
)

// bitField is an integer stored inside a string, as BITFIELD addresses it. It starts at the bit position offset and is
// width bits long, with the most significant bit first.
type bitField struct {
	signed bool
	width  int // size in bits: 1 to 64 if signed, otherwise 1 to 63
	offset int64
}

// bitFieldOp is one GET, SET or INCRBY of a BITFIELD command.
type bitFieldOp struct {
	bitField
	kind     bitFieldOpKind
	value    int64
	overflow bitFieldOverflow
}

type (
	bitFieldOpKind   uint8
	bitFieldOverflow uint8
)

const (
	bitFieldGet bitFieldOpKind = iota
	bitFieldSet
	bitFieldIncrBy
)

const (
	overflowWraps bitFieldOverflow = iota
	overflowSaturates
	overflowFails // OVERFLOW FAIL: an overflowing operation changes nothing and replies nil
)

var errFieldType = NewError("ERR", "Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")

func bitfieldReturnsValue(args [][]byte) bool {
	return slices.ContainsFunc(args[2:], func(arg []byte) bool { return is(arg, "GET") })
}

func parseBitfield(args [][]byte, readOnly bool) (ops []bitFieldOp, err error) {
	mode := overflowWraps
	for i := 2; i < len(args); {
		op, left := bitFieldOp{overflow: mode}, len(args)-i-1
		switch {
		case is(args[i], "GET") && left >= 2:
			op.kind = bitFieldGet
		case is(args[i], "SET") && left >= 3:
			op.kind = bitFieldSet
		case is(args[i], "INCRBY") && left >= 3:
			op.kind = bitFieldIncrBy
		case is(args[i], "OVERFLOW") && left >= 1:
			switch {
			case is(args[i+1], "WRAP"):
				mode = overflowWraps
			case is(args[i+1], "SAT"):
				mode = overflowSaturates
			case is(args[i+1], "FAIL"):
				mode = overflowFails
			default:
				return nil, NewError("ERR", "Invalid OVERFLOW type specified")
			}
			i += 2
			continue
		default:
			return nil, ErrSyntax
		}
		if err := op.parse(args[i+1], args[i+2]); err != nil {
			return nil, err
		}
		i += 3
		if op.kind != bitFieldGet {
			if readOnly {
				return nil, NewError("ERR", "BITFIELD_RO only supports the GET subcommand")
			}
			op.value, err = intArg(args[i])
			if err != nil {
				return nil, err
			}
			i++
		}
		ops = append(ops, op)
	}
	return ops, nil
}

// parse sets f from a BITFIELD type such as "i16" or "u8", and an offset. The offset counts bits, or multiples of the
// field's width if it begins with "#".
func (f *bitField) parse(kind, offset []byte) error {
	if len(kind) < 2 || kind[0] != 'i' && kind[0] != 'u' {
		return errFieldType
	}
	width, err := strconv.Atoi(string(kind[1:]))
	f.signed, f.width = kind[0] == 'i', width
	if err != nil || width < 1 || width > 64 || !f.signed && width > 63 {
		return errFieldType
	}
	unit := int64(1)
	if len(offset) > 0 && offset[0] == '#' {
		offset, unit = offset[1:], int64(width)
	}
	n, ok := ParseInt(offset)
	if !ok || n < 0 || n > (maxStringBytes*8)/unit {
		return errBitOffset
	}
	f.offset = n * unit
	if f.offset>>3 >= maxStringBytes {
		return errBitOffset
	}
	return nil
}

// bytes returns how long a string has to be to hold the field.
func (f bitField) bytes() int { return int((f.offset+int64(f.width)-1)>>3) + 1 }

func (f bitField) read(b []byte) int64 {
	var v uint64
	for i := range f.width {
		v = v<<1 | uint64(bitAt(b, f.offset+int64(i)))
	}
	if f.signed && f.width < 64 && v>>(f.width-1) == 1 {
		v |= ^uint64(0) << f.width
	}
	return int64(v)
}

func (f bitField) write(b []byte, v int64) {
	for i := range f.width {
		at := f.offset + int64(i)
		mask := byte(1) << (7 - at&7)
		if uint64(v)>>(f.width-1-i)&1 == 1 {
			b[at>>3] |= mask
		} else {
			b[at>>3] &^= mask
		}
	}
}

// bounds returns the smallest and the greatest integer that the field can hold.
func (f bitField) bounds() (least, greatest int64) {
	if f.signed {
		return -1 << (f.width - 1), 1<<(f.width-1) - 1
	}
	return 0, 1<<f.width - 1
}

// fit returns base+by, wrapped or saturated to the field's range according to the operation's overflow mode. It returns
// false if the mode is overflowFails and the sum is out of range.
func (op bitFieldOp) fit(base, by int64) (int64, bool) {
	least, greatest := op.bounds()
	// If base is far outside the field's range, its distances to the bounds overflow an int64, as they do in Redis. A
	// SET of the smallest int64 therefore counts as too large for an i8.
	up, down := greatest-base, least-base
	var above, below bool
	if op.signed {
		above = base > greatest || by > up && (op.width < 64 || base >= 0 && by > 0)
		below = base < least || by < down && (op.width < 64 || base < 0 && by < 0)
	} else {
		above = uint64(base) > uint64(greatest) || by > 0 && by > up
		below = by < 0 && by < down
	}
	switch {
	case !above && !below:
		return base + by, true
	case op.overflow == overflowFails:
		return 0, false
	case op.overflow == overflowSaturates && above:
		return greatest, true
	case op.overflow == overflowSaturates:
		return least, true
	}
	v := uint64(base) + uint64(by) // OVERFLOW WRAP: add modulo 2^64, then truncate to the field's width
	if op.width < 64 {
		v &= 1<<op.width - 1
		if op.signed && v>>(op.width-1) == 1 {
			v |= ^uint64(0) << op.width
		}
	}
	return int64(v), true
}

func bitfieldCommand(readOnly bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		ops, err := parseBitfield(args, readOnly)
		if err != nil {
			return nil, err
		}
		b, _, err := getString(tx, args[1])
		if err != nil {
			return nil, err
		}
		length := 0 // bytes that the string needs to hold every field that is written
		for _, op := range ops {
			if op.kind != bitFieldGet {
				length = max(length, op.bytes())
			}
		}
		grows := length > len(b)
		if length > 0 {
			b, err = tx.openString(args[1], length, length)
			if err != nil {
				return nil, err
			}
		}
		var reply Builder
		reply.Array(len(ops))
		changes := false
		for _, op := range ops {
			old := op.read(b)
			if op.kind == bitFieldGet {
				reply.Int(old)
				continue
			}
			base, by := op.value, int64(0)
			if op.kind == bitFieldIncrBy {
				base, by = old, op.value
			}
			v, fits := op.fit(base, by)
			if !fits {
				reply.Nil()
				continue
			}
			b, _ = tx.openString(args[1], int(op.offset>>3), op.bytes())
			op.write(b, v)
			changes = changes || v != old || grows || !tx.since(unchangedBits)
			if op.kind == bitFieldSet {
				v = old
			}
			reply.Int(v)
		}
		if changes {
			tx.changed(stringEvent, "setbit", args[1])
		}
		return reply.Reply(), nil
	}
}
