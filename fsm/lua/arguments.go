package lua

import (
	"fmt"
	"math"
)

// Native functions read their arguments with the helpers in this file, which raise the same errors as Lua 5.1.
// Arguments are numbered from 1.

func argument(args []Value, n int) Value {
	if n <= len(args) {
		return args[n-1]
	}
	return nil
}

// failArgument raises the Lua error "bad argument #n" for the running native function, with the formatted text as the
// reason.
func (vm *VM) failArgument(n int, format string, details ...any) {
	vm.chargeDetails(details)
	problem, name := fmt.Sprintf(format, details...), "?"
	if at := vm.callSite(); at != nil {
		if at.label.kind != "" {
			name = at.label.name
		}
		if at.label.kind == "method" {
			n--
			if n == 0 {
				vm.Fail("calling '%s' on bad self (%s)", name, problem)
			}
		}
	}
	vm.Fail("bad argument #%d to '%s' (%s)", n, name, problem)
}

func (vm *VM) failType(args []Value, n int, wanted string) {
	got := "no value"
	if n <= len(args) {
		got = typeName(args[n-1])
	}
	vm.failArgument(n, "%s expected, got %s", wanted, got)
}

// anyArg returns the n-th argument, and raises an error if it was not passed. An explicit nil is allowed.
func (vm *VM) anyArg(args []Value, n int) Value {
	if n > len(args) {
		vm.failArgument(n, "value expected")
	}
	return args[n-1]
}

// text converts a string or a number to a string like the package-level Text, and charges the script's step budget for
// formatting a number.
func (vm *VM) text(v Value) (string, bool) {
	if _, ok := v.(float64); ok {
		vm.Charge(20)
		vm.Surcharge(10)
	}
	return Text(v)
}

// Text converts a string or a number to a string like the package-level Text, and from cluster version 4 on charges the
// script's step budget for formatting a number. It is for conversions that cost no steps in earlier versions; VM.text
// charges steps in all versions.
func (vm *VM) Text(v Value) (string, bool) {
	if _, ok := v.(float64); ok {
		vm.Supplement(20)
	}
	return Text(v)
}

func (vm *VM) stringArg(args []Value, n int) string {
	text, ok := vm.text(argument(args, n))
	if !ok {
		vm.failType(args, n, "string")
	}
	return text
}

func (vm *VM) numberArg(args []Value, n int) float64 {
	v := argument(args, n)
	if f, ok := v.(float64); ok {
		return f
	}
	vm.Charge(textLength(v) / 2)
	vm.Surcharge(textLength(v) / 2)
	vm.Supplement(10)
	f, ok := vm.toNumber(v)
	if !ok {
		vm.failType(args, n, "number")
	}
	return f
}

// intArg returns the n-th argument as an integer. Only the low 32 bits count, because Lua stores it in a C int.
func (vm *VM) intArg(args []Value, n int) int { return int(int32(ToInt(vm.numberArg(args, n)))) }

// positionArg returns the n-th argument as a 64-bit position in a string, or fallback if the argument is missing or
// nil.
func (vm *VM) positionArg(args []Value, n, fallback int) int {
	if argument(args, n) == nil {
		return fallback
	}
	return ToInt(vm.numberArg(args, n))
}

// optionalInt returns the n-th argument like intArg, or fallback if the argument is missing or nil.
func (vm *VM) optionalInt(args []Value, n, fallback int) int {
	if argument(args, n) == nil {
		return fallback
	}
	return vm.intArg(args, n)
}

func (vm *VM) tableArg(args []Value, n int) *Table {
	t, ok := argument(args, n).(*Table)
	if !ok {
		vm.failType(args, n, "table")
	}
	return t
}

func (vm *VM) functionArg(args []Value, n int) *Function {
	f, ok := argument(args, n).(*Function)
	if !ok {
		vm.failType(args, n, "function")
	}
	return f
}

// ToInt converts a number to an integer as C does on x86: NaN and values out of range become math.MinInt64. Go's own
// conversion of such values depends on the processor.
func ToInt(f float64) int {
	if f != f || f >= 1<<63 || f < -(1<<63) {
		return math.MinInt64
	}
	return int(f)
}

// toUint converts a number to a uint64 as C does on x86, with the same result on every processor even if it is out of
// range.
func toUint(f float64) uint64 {
	if f >= 1<<63 {
		return uint64(ToInt(f-1<<63)) ^ 1<<63
	}
	return uint64(ToInt(f))
}
