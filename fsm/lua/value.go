package lua

import (
	"math"
	"strconv"
	"strings"
	"unsafe"
)

// Value is a Lua value: nil, a bool, a float64, a string, a *Table, a *Function or Null.
type Value = any

// Null is cjson.null. It is the only value of the type "userdata".
var Null Value = &userdata{}

type userdata struct{ _ byte }

// Function is a Lua function value: either a closure of compiled Lua code, or a native function implemented in Go.
type Function struct {
	native func(vm *VM, args []Value) []Value // the Go implementation; nil for a function written in Lua
	code   *function
	cells  []*cell // upvalues: the variables captured from enclosing functions
	id     uint32  // identifies the function in the model of the processor's cache, by which cache misses cost a script steps: see VM.newID
}

// cell holds a local variable that a closure has captured, so that several functions can share it.
type cell struct {
	value     Value
	inLibrary bool // a library's top-level code has created the variable: see VM.WroteLibrary
}

// smallNumbers holds the integers 0 to 1023 as ready-made Values, so that converting them does not allocate.
var smallNumbers = func() (values [1024]Value) {
	for i := range values {
		values[i] = float64(i)
	}
	return values
}()

// number returns f as a Value, without allocating if it is a small integer.
func number(f float64) Value {
	if i := int(f); uint(i) < uint(len(smallNumbers)) && float64(i) == f && (i != 0 || !math.Signbit(f)) {
		return smallNumbers[i]
	}
	return f
}

// number returns f as a Value, for hot paths. Converting a float64 to an interface allocates, which takes longer than
// the arithmetic, so this method allocates room for four numbers at a time. With larger blocks, one live number could
// retain much more memory than the script is charged for.
func (vm *VM) number(f float64) Value {
	if f < float64(len(smallNumbers)) && f > 0 && float64(int(f)) == f {
		return smallNumbers[int(f)]
	}
	if len(vm.numbers) == 0 {
		vm.chargeCollection(32)
		vm.numbers = new([4]float64)[:]
	}
	v := smallNumbers[0]
	vm.numbers[0] = f
	// Point the interface's data word at the new number; its type word already says float64.
	(*[2]unsafe.Pointer)(unsafe.Pointer(&v))[1] = unsafe.Pointer(&vm.numbers[0])
	vm.numbers = vm.numbers[1:]
	return v
}

// isTruthy reports whether v counts as true in a Lua condition, as everything does except nil and false.
func isTruthy(v Value) bool {
	if b, ok := v.(bool); ok {
		return b
	}
	return v != nil
}

// typeName returns the name of v's type, as Lua's function "type" does.
func typeName(v Value) string {
	switch v.(type) {
	case nil:
		return "nil"
	case bool:
		return "boolean"
	case float64:
		return "number"
	case string:
		return "string"
	case *Table:
		return "table"
	case *Function:
		return "function"
	}
	return "userdata"
}

// Text returns v if it is a string, or formats it with "%.14g" if it is a number. ok is false for other values.
func Text(v Value) (text string, ok bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case float64:
		return formatNumber(v), true
	}
	return "", false
}

// displayString returns v as tostring shows it, without using metamethods. Tables and functions all show the address
// 0x0, because real addresses differ from node to node.
func displayString(v Value) string {
	switch v := v.(type) {
	case string:
		return v
	case float64:
		return formatNumber(v)
	case nil:
		return "nil"
	case bool:
		return strconv.FormatBool(v)
	case *userdata:
		return "userdata: (nil)"
	}
	return typeName(v) + ": 0x0"
}

// formatNumber formats a number as Lua does, with "%.14g".
func formatNumber(f float64) string { return FormatNumber(f, 14) }

// FormatNumber formats a number like C's "%.*g" with the given precision.
func FormatNumber(f float64, precision int) string {
	if i := int64(f); precision >= 14 && float64(i) == f && i > -1e14 && i < 1e14 && (i != 0 || !math.Signbit(f)) {
		return strconv.FormatInt(i, 10)
	}
	switch {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	case math.IsNaN(f):
		return "nan" // never C's "-nan", because the sign of a NaN depends on the processor
	}
	return strconv.FormatFloat(f, 'g', precision, 64)
}

// toNumber returns v as a number if it is a number or a numeric string. A string that is slow to parse costs the script
// steps: see NumberSteps.
func (vm *VM) toNumber(v Value) (f float64, ok bool) {
	switch v := v.(type) {
	case float64:
		return v, true
	case string:
		vm.Supplement(NumberSteps(v))
		return parseNumber(v)
	}
	return 0, false
}

// NumberSteps returns the steps to charge a script for parsing text as a number. It is 0 unless the number has more
// than 19 digits, or an exponent near the limits of a float64. strconv.ParseFloat may have to shift such a number digit
// by digit, which takes up to a thousand times as long as usual. Most non-numeric texts also give 0.
func NumberSteps[T string | []byte](text T) int {
	const fewDigits, usualExponent, mostDigits, mostExponent = 19, 280, 800, 330
	digits, exponent, inExponent := 0, 0, false
scan:
	for i := 0; i < len(text) && text[i] != 0; i++ {
		switch c := text[i]; {
		case isDigit(c) && inExponent:
			exponent = min(10*exponent+int(c-'0'), mostExponent)
		case isDigit(c):
			digits++
		case c|0x20 == 'e' && digits > 0 && !inExponent:
			inExponent = true
		case c > ' ' && c != '+' && c != '-' && c != '.':
			break scan // ParseFloat converts the preceding digits before it rejects this byte, so they still cost steps
		}
	}
	if digits <= fewDigits && exponent < usualExponent {
		return 0
	}
	return min(digits+exponent, mostExponent) * (15 + min(digits, mostDigits)/16)
}

// parseNumber parses a number as Lua does: decimal or hexadecimal, with optional white space around it.
func parseNumber(s string) (f float64, ok bool) {
	s = strings.Trim(cString(s), " \t\n\v\f\r")
	if strings.IndexByte(s, '_') >= 0 { // Go accepts underscores between digits, and Lua does not
		return 0, false
	}
	if digits := strings.TrimLeft(s, "+-"); len(digits) > 1 && digits[0] == '0' && digits[1]|0x20 == 'x' && !strings.ContainsAny(digits, "pP") {
		s += "p0" // Go requires an exponent in a hexadecimal float
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil || math.IsInf(f, 0) // as in Lua, a number that overflows becomes infinite
}
