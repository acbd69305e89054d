package lua

import (
	"encoding/binary"
	"math"

	"holdfast/fsm/internal/pieces"
)

// msgpackLibrary holds the members of the library "cmsgpack" (lua-cmsgpack), which encodes and decodes MessagePack.
var msgpackLibrary = map[string]Value{
	"_COPYRIGHT":   "Copyright (C) 2012, Salvatore Sanfilippo",
	"_DESCRIPTION": "MessagePack C implementation for Lua",
	"_NAME":        "cmsgpack",
	"_VERSION":     "lua-cmsgpack 0.4.0",
	"pack": func(vm *VM, args []Value) []Value {
		if len(args) == 0 {
			vm.failArgument(0, "MessagePack pack needs input.")
		}
		p := packer{buffer{vm: vm}}
		for _, arg := range args {
			p.value(arg, 0)
		}
		return vm.one(p.String())
	},
	"unpack": func(vm *VM, args []Value) []Value {
		u := unpacker{vm: vm, in: vm.stringArg(args, 1)}
		return u.values(math.MaxInt)
	},
	"unpack_limit": func(vm *VM, args []Value) []Value {
		u := unpacker{vm: vm, in: vm.stringArg(args, 1), at: vm.optionalInt(args, 3, 0)}
		return u.limited(vm.intArg(args, 2))
	},
	"unpack_one": func(vm *VM, args []Value) []Value {
		u := unpacker{vm: vm, in: vm.stringArg(args, 1), at: vm.optionalInt(args, 2, 0)}
		return u.limited(1)
	},
}

const maxPackDepth = 16 // deepest nesting that is encoded; as in lua-cmsgpack, deeper tables become nil

type packer struct{ buffer }

func (p *packer) value(v Value, depth int) {
	p.vm.Charge(10)
	p.buf = p.vm.Grow(p.buf, 9+textLength(v)) // a length header or a number takes at most 9 bytes
	switch v := v.(type) {
	case string:
		p.length(len(v), 0xa0, 32, 0xd9, 0xda, 0xdb)
		p.buf = pieces.AppendString(p.buf, v)
	case float64:
		p.buf = packNumber(p.buf, p.vm.canonical(v))
	case bool:
		p.buf = append(p.buf, 0xc2)
		if v {
			p.buf[len(p.buf)-1]++
		}
	case *Table:
		if depth == maxPackDepth {
			p.buf = append(p.buf, 0xc0)
			return
		}
		p.table(v, depth+1)
	default:
		p.buf = append(p.buf, 0xc0)
	}
}

// length appends the MessagePack header of a string, an array or a map of length n. If n < small, the header is the
// single byte first|n. Otherwise it is a type byte followed by n in 1, 2 or 4 bytes. The last three parameters are the
// type bytes of those forms, with 0 for a type that lacks the 1-byte form.
func (p *packer) length(n int, first byte, small int, one, two, four byte) {
	switch {
	case n < small:
		p.buf = append(p.buf, first|byte(n))
	case n <= math.MaxUint8 && one != 0:
		p.buf = append(p.buf, one, byte(n))
	case n <= math.MaxUint16:
		p.buf = binary.BigEndian.AppendUint16(append(p.buf, two), uint16(n))
	default:
		p.buf = binary.BigEndian.AppendUint32(append(p.buf, four), uint32(n))
	}
}

func packNumber(buf []byte, f float64) []byte {
	n := int64(ToInt(f))
	switch {
	case f != math.Trunc(f) || f >= 1<<63 || f < -1<<63:
		if float64(float32(f)) == f {
			return binary.BigEndian.AppendUint32(append(buf, 0xca), math.Float32bits(float32(f)))
		}
		return binary.BigEndian.AppendUint64(append(buf, 0xcb), math.Float64bits(f))
	case n >= 0 && n <= 127, n < 0 && n >= -32:
		return append(buf, byte(n))
	case n >= 0 && n <= math.MaxUint8:
		return append(buf, 0xcc, byte(n))
	case n >= 0 && n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(buf, 0xcd), uint16(n))
	case n >= 0 && n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(buf, 0xce), uint32(n))
	case n >= 0:
		return binary.BigEndian.AppendUint64(append(buf, 0xcf), uint64(n))
	case n >= math.MinInt8:
		return append(buf, 0xd0, byte(n))
	case n >= math.MinInt16:
		return binary.BigEndian.AppendUint16(append(buf, 0xd1), uint16(n))
	case n >= math.MinInt32:
		return binary.BigEndian.AppendUint32(append(buf, 0xd2), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(buf, 0xd3), uint64(n))
}

// table encodes t as a MessagePack array if its keys are exactly 1 to n, and otherwise as a map.
func (p *packer) table(t *Table, depth int) {
	n := p.vm.Count(t)
	if n == len(t.array) {
		p.length(n, 0x90, 16, 0, 0xdc, 0xdd)
		for _, v := range t.array {
			p.value(v, depth)
		}
		return
	}
	p.length(n, 0x80, 16, 0, 0xde, 0xdf)
	t.Each(func(key, value Value) bool {
		p.value(key, depth)
		p.value(value, depth)
		return true
	})
}

type unpacker struct {
	vm *VM
	in string
	at int
}

func (u *unpacker) values(most int) (values []Value) {
	for ; most > 0 && u.at < len(u.in); most-- {
		if len(values) == maxResults {
			u.vm.Fail("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
		}
		u.vm.Allocate(32)
		values = append(values, u.value(0))
	}
	return values
}

// limited implements unpack_one and unpack_limit. It returns the offset of the next value (-1 at the end of the input),
// followed by up to n decoded values.
func (u *unpacker) limited(n int) []Value {
	if u.at < 0 || n < 0 {
		u.vm.Fail("Invalid request to unpack with offset of %d and limit of %d.", u.at, len(u.in))
	}
	if u.at > len(u.in) {
		u.vm.Fail("Start offset %d greater than input length %d.", u.at, len(u.in))
	}
	if n == 0 && u.at == 0 {
		return u.values(math.MaxInt)
	}
	values := u.values(n)
	next := u.at
	if u.at == len(u.in) {
		next = -1
	}
	return append([]Value{number(float64(next))}, values...)
}

func (u *unpacker) take(n int) string {
	if n < 0 || n > len(u.in)-u.at {
		u.vm.Fail("Missing bytes in input.")
	}
	s := u.in[u.at : u.at+n]
	u.at += n
	return s
}

func (u *unpacker) uint(bytes int) (v uint64) {
	for _, b := range []byte(u.take(bytes)) {
		v = v<<8 | uint64(b)
	}
	return v
}

// value decodes the next MessagePack value. depth is the number of enclosing arrays and maps.
func (u *unpacker) value(depth int) Value {
	u.vm.Charge(5)
	c := byte(u.uint(1))
	switch {
	case c < 0x80:
		return number(float64(c))
	case c >= 0xe0:
		return number(float64(int8(c)))
	case c < 0x90:
		return u.table(int(c&0x0f), true, depth)
	case c < 0xa0:
		return u.table(int(c&0x0f), false, depth)
	case c < 0xc0:
		return u.take(int(c & 0x1f))
	}
	switch c {
	case 0xc0:
		return nil
	case 0xc2:
		return false
	case 0xc3:
		return true
	case 0xc4, 0xd9:
		return u.take(int(u.uint(1)))
	case 0xc5, 0xda:
		return u.take(int(u.uint(2)))
	case 0xc6, 0xdb:
		return u.take(int(u.uint(4)))
	case 0xca:
		return number(float64(math.Float32frombits(uint32(u.uint(4)))))
	case 0xcb:
		return number(math.Float64frombits(u.uint(8)))
	case 0xcc, 0xcd, 0xce, 0xcf:
		return number(float64(u.uint(1 << (c - 0xcc))))
	case 0xd0:
		return number(float64(int8(u.uint(1))))
	case 0xd1:
		return number(float64(int16(u.uint(2))))
	case 0xd2:
		return number(float64(int32(u.uint(4))))
	case 0xd3:
		return number(float64(int64(u.uint(8))))
	case 0xdc, 0xdd:
		return u.table(int(u.uint(2<<(c-0xdc))), false, depth)
	case 0xde, 0xdf:
		return u.table(int(u.uint(2<<(c-0xde))), true, depth)
	}
	u.vm.Fail("Bad data format in input.")
	return nil
}

func (u *unpacker) table(n int, isMap bool, depth int) Value {
	depth++
	if depth > maxJSONDepth {
		u.vm.Fail("stack overflow (in function mp_decode_to_lua_array)")
	}
	t := u.vm.NewTable(0, 0)
	for i := 1; i <= n; i++ {
		key := u.vm.number(float64(i))
		if isMap {
			key = u.value(depth)
		}
		u.vm.set(t, key, u.value(depth), nil)
	}
	return t
}
