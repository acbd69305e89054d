package lua

import (
	"math"
	"slices"
	"strings"

	"holdfast/fsm/internal/pieces"
)

// structLibrary holds the functions of the library "struct", Roberto Ierusalimschy's binary packing library for Lua
// 5.1.
var structLibrary = map[string]Value{
	"pack":   structPack,
	"size":   structSize,
	"unpack": structUnpack,
}

func structPack(vm *VM, args []Value) []Value {
	f, n := newStructFormat(vm, args), 1
	args = append(args[:len(args):len(args)], nil)
	var buf []byte
	for f.next() {
		vm.Allocate(16 + f.size)
		buf = append(buf, make([]byte, f.padding(len(buf)))...)
		if f.option != 'x' {
			n++
		}
		vm.Supplement(4)
		vm.ChargeCopies(textLength(argument(args, n)))
		buf = f.pack(buf, args, n)
	}
	return vm.one(pieces.String(buf))
}

func structUnpack(vm *VM, args []Value) []Value {
	f, data := newStructFormat(vm, args), vm.stringArg(args, 2)
	at := vm.optionalInt(args, 3, 1) - 1
	if at < 0 {
		vm.failArgument(3, "offset must be 1 or greater")
	}
	var values []Value
	for f.next() {
		if len(values) == maxResults {
			vm.Fail("stack overflow (too many results)")
		}
		vm.Allocate(32)
		at += f.padding(at)
		if f.option == 'c' && f.size == 0 { // for "c0", the previously unpacked value is the length
			length, ok := last(values).(float64)
			if !ok {
				vm.Fail("format 'c0' needs a previous size")
			}
			f.size, values = ToInt(length), values[:len(values)-1]
		}
		if f.size < 0 || at > len(data) || f.size > len(data)-at {
			vm.failArgument(2, "data string too short")
		}
		values = f.unpack(values, data, &at)
	}
	return append(values, number(float64(at+1)))
}

func last(values []Value) Value {
	if len(values) == 0 {
		return nil
	}
	return values[len(values)-1]
}

func structSize(vm *VM, args []Value) []Value {
	f, size := newStructFormat(vm, args), 0
	for f.next() {
		switch {
		case f.option == 's':
			vm.failArgument(1, "option 's' has no fixed size")
		case f.option == 'c' && f.size == 0:
			vm.failArgument(1, "option 'c0' has no fixed size")
		}
		size += f.padding(size) + f.size
	}
	return vm.one(number(float64(size)))
}

// structFormat iterates over the options in a format string of struct.pack, struct.unpack or struct.size.
type structFormat struct {
	vm    *VM
	text  string
	at    int
	big   bool
	align int // maximum alignment in bytes, set by the option "!"; 1 for no alignment

	option byte
	size   int // size in bytes of the current option's value; 0 if it depends on the value
}

func newStructFormat(vm *VM, args []Value) *structFormat {
	text := vm.stringArg(args, 1)
	vm.Charge(len(text) / 16)
	vm.Supplement(len(text) / 6)
	return &structFormat{vm: vm, text: cString(text), align: 1}
}

// number parses the decimal number at the current position of the format, or returns fallback if there are no digits.
func (f *structFormat) number(fallback int) int {
	n, found := 0, false
	for f.at < len(f.text) && isDigit(f.text[f.at]) {
		n, found = n*10+int(f.text[f.at]-'0'), true
		if n > math.MaxInt32 {
			f.vm.Fail("integral size overflow")
		}
		f.at++
	}
	if !found {
		return fallback
	}
	return n
}

const maxIntegral = 32

func (f *structFormat) next() bool {
	for f.at < len(f.text) {
		f.vm.Charge(2)
		f.vm.Surcharge(8)
		c := f.text[f.at]
		f.at++
		f.option, f.size = c, 0
		switch c {
		case ' ':
			continue
		case '>', '<':
			f.big = c == '>'
			continue
		case '!':
			f.align = f.number(8)
			if f.align == 0 || f.align&(f.align-1) != 0 {
				f.vm.Fail("alignment %d is not a power of 2", f.align)
			}
			continue
		case 'b', 'B', 'x':
			f.size = 1
		case 'h', 'H':
			f.size = 2
		case 'l', 'L', 'T', 'd':
			f.size = 8
		case 'f':
			f.size = 4
		case 'i', 'I':
			f.size = f.number(4)
			if f.size < 1 || f.size > maxIntegral {
				f.vm.Fail("integral size %d is larger than limit of %d", f.size, maxIntegral)
			}
		case 'c':
			f.size = f.number(1)
		case 's':
		default:
			f.vm.failArgument(1, "invalid format option '%s'", string([]byte{c}))
		}
		return true
	}
	return false
}

func (f *structFormat) padding(at int) int {
	align := min(f.size, f.align)
	if align <= 1 || strings.IndexByte("csx", f.option) >= 0 || align&(align-1) != 0 {
		return 0
	}
	return -at & (align - 1)
}

// pack appends the n-th argument to buf, encoded as the current option requires.
func (f *structFormat) pack(buf []byte, args []Value, n int) []byte {
	switch f.option {
	case 'x':
		return append(buf, 0)
	case 'd':
		return f.putInt(buf, math.Float64bits(f.vm.canonical(f.vm.numberArg(args, n))), 0)
	case 'f':
		return f.putInt(buf, uint64(math.Float32bits(float32(f.vm.canonical(f.vm.numberArg(args, n))))), 0)
	case 's', 'c':
		s := f.vm.stringArg(args, n)
		f.vm.Allocate(2 * len(s))
		if f.option == 's' {
			return append(append(buf, s...), 0)
		}
		if f.size == 0 {
			f.size = len(s)
		}
		if len(s) < f.size {
			f.vm.failArgument(n+1, "string too short")
		}
		return append(buf, s[:f.size]...)
	}
	v := f.vm.numberArg(args, n)
	if v < 0 {
		return f.putInt(buf, uint64(ToInt(v)), 0xff)
	}
	return f.putInt(buf, toUint(v), 0)
}

// putInt appends v as an integer of the current option's size and byte order. If the size exceeds 8 bytes, the high
// bytes are set to fill.
func (f *structFormat) putInt(buf []byte, v uint64, fill byte) []byte {
	begin := len(buf)
	for i := range f.size {
		b := fill
		if i < 8 {
			b = byte(v >> (8 * i))
		}
		buf = append(buf, b)
	}
	if f.big {
		slices.Reverse(buf[begin:])
	}
	return buf
}

// unpack decodes the current option's value at data[*at], appends it to values, and advances *at. The caller must have
// checked that f.size bytes are left.
func (f *structFormat) unpack(values []Value, data string, at *int) []Value {
	if f.option == 's' {
		length := strings.IndexByte(data[*at:], 0)
		if length < 0 {
			f.vm.Charge((len(data) - *at) / 32)
			f.vm.Fail("unfinished string in data")
		}
		f.vm.Charge(length / 32)
		text := data[*at : *at+length]
		*at += length + 1
		return append(values, text)
	}
	field := data[*at : *at+f.size]
	*at += f.size
	switch f.option {
	case 'x':
		return values
	case 'c':
		return append(values, field)
	case 'd':
		return append(values, number(math.Float64frombits(f.getUint(field))))
	case 'f':
		return append(values, number(float64(math.Float32frombits(uint32(f.getUint(field))))))
	}
	v := f.getUint(field)
	if signed := f.option >= 'a'; !signed {
		return append(values, number(float64(v)))
	}
	unused := 64 - 8*min(f.size, 8)
	return append(values, number(float64(int64(v<<unused)>>unused)))
}

func (f *structFormat) getUint(field string) (v uint64) {
	for i := range min(len(field), 8) {
		if f.big {
			v |= uint64(field[len(field)-1-i]) << (8 * i)
		} else {
			v |= uint64(field[i]) << (8 * i)
		}
	}
	return v
}
