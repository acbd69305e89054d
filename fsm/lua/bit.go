package lua

import (
	"fmt"
	"math"
	"math/bits"
)

// bitLibrary holds the functions of the library "bit" (LuaBitOp), which operate on 32-bit integers.
var bitLibrary = map[string]Value{
	"tobit": fold(func(a, _ int32) int32 { return a }),
	"band":  fold(func(a, b int32) int32 { return a & b }),
	"bor":   fold(func(a, b int32) int32 { return a | b }),
	"bxor":  fold(func(a, b int32) int32 { return a ^ b }),
	"bnot":  func(vm *VM, args []Value) []Value { return vm.one(number(float64(^vm.bitArg(args, 1)))) },
	"bswap": func(vm *VM, args []Value) []Value {
		return vm.one(number(float64(int32(bits.ReverseBytes32(uint32(vm.bitArg(args, 1)))))))
	},
	"lshift":  shift(func(v int32, n uint) int32 { return v << n }),
	"rshift":  shift(func(v int32, n uint) int32 { return int32(uint32(v) >> n) }),
	"arshift": shift(func(v int32, n uint) int32 { return v >> n }),
	"rol":     shift(func(v int32, n uint) int32 { return int32(bits.RotateLeft32(uint32(v), int(n))) }),
	"ror":     shift(func(v int32, n uint) int32 { return int32(bits.RotateLeft32(uint32(v), -int(n))) }),
	"tohex":   toHex,
}

func fold(op func(a, b int32) int32) Native {
	return func(vm *VM, args []Value) []Value {
		v := vm.bitArg(args, 1)
		for i := len(args); i > 1; i-- { // backwards, so that the error names the last of several invalid arguments
			v = op(v, vm.bitArg(args, i))
		}
		return vm.one(number(float64(v)))
	}
}

func shift(op func(v int32, n uint) int32) Native {
	return func(vm *VM, args []Value) []Value {
		return vm.one(number(float64(op(vm.bitArg(args, 1), uint(vm.bitArg(args, 2)&31)))))
	}
}

// bitArg converts an argument to 32 bits as LuaBitOp does: it adds 2^52+2^51 and takes the low
// word.
func (vm *VM) bitArg(args []Value, n int) int32 {
	sum := vm.canonical(vm.numberArg(args, n)) + (1<<52 + 1<<51)
	return int32(uint32(math.Float64bits(sum)))
}

func toHex(vm *VM, args []Value) []Value {
	v, digits := uint32(vm.bitArg(args, 1)), 8
	if len(args) > 1 {
		digits = int(vm.bitArg(args, 2))
	}
	format := "%08x"
	if digits < 0 {
		format, digits = "%08X", -digits
	}
	vm.Supplement(15)
	text := fmt.Sprintf(format, v)
	return vm.one(text[8-max(0, min(digits, 8)):])
}
