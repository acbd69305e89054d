package lua

import (
	"math"
	"strconv"
	"strings"
	"unsafe"
)

// Value is a value of Lua: nil, a bool, a float64, a string, a *Table, a *Function or Null.
type Value = any

// Null is cjson.null. It is the only value of the type "userdata".
var Null Value = &userdata{}

type userdata struct{ _ byte }

// Function is a function of a script, or of a library.
type Function struct {
	native func(vm *VM, args []Value) []Value // of a library; nil in a function of a script
	code   *function
	cells  []*cell // the variables that it shares with the functions around it
	id     uint32  // see VM.newID
}

// cell holds a local variable that several functions use.
type cell struct{ value Value }

// smallNumbers are numbers that need no memory of their own.
var smallNumbers = func() (values [1024]Value) {
	for i := range values {
		values[i] = float64(i)
	}
	return values
}()

// number returns f as a Value.
func number(f float64) Value {
	if i := int(f); uint(i) < uint(len(smallNumbers)) && float64(i) == f && (i != 0 || !math.Signbit(f)) {
		return smallNumbers[i]
	}
	return f
}

// number is the function number for hot paths. Converting a float64 to a Value allocates, which takes longer than the
// arithmetic; this allocates for four at a time. With more, one number could keep much more memory than it is charged for.
func (vm *VM) number(f float64) Value {
	if f < float64(len(smallNumbers)) && f > 0 && float64(int(f)) == f {
		return smallNumbers[int(f)]
	}
	if len(vm.numbers) == 0 {
		vm.collect(32)
		vm.numbers = new([4]float64)[:]
	}
	v := smallNumbers[0]
	vm.numbers[0] = f
	(*[2]unsafe.Pointer)(unsafe.Pointer(&v))[1] = unsafe.Pointer(&vm.numbers[0]) // an interface is a type and a pointer
	vm.numbers = vm.numbers[1:]
	return v
}

// truth reports whether a condition is met: everything is true except nil and false.
func truth(v Value) bool {
	if b, ok := v.(bool); ok {
		return b
	}
	return v != nil
}

// typeName returns what the function type returns.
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

// Text returns a string, or a number as text. ok is false for other values.
func Text(v Value) (text string, ok bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case float64:
		return formatNumber(v), true
	}
	return "", false
}

// plain returns a value as tostring shows it. Tables and functions have no addresses, because
// those differ from node to node.
func plain(v Value) string {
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

// formatNumber writes a number as Lua does, with "%.14g".
func formatNumber(f float64) string { return FormatNumber(f, 14) }

// FormatNumber writes a number as C's "%.*g".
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
		return "nan" // C also writes "-nan", which depends on the processor
	}
	return strconv.FormatFloat(f, 'g', precision, 64)
}

// toNumber converts a number, or a string that looks like one.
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

// NumberSteps returns the charge for reading a number that strconv.ParseFloat may have to shift digit by digit, which takes
// up to a thousand times as long as usual: one with very many digits, or at the end of the range of a float64. For other
// numbers, and for most other texts, it is 0.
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
			break scan // ParseFloat reads the number before it, and fails only then
		}
	}
	if digits <= fewDigits && exponent < usualExponent {
		return 0
	}
	return min(digits+exponent, mostExponent) * (15 + min(digits, mostDigits)/16)
}

// parseNumber reads a number as Lua does: decimal or hexadecimal, with white space around it.
func parseNumber(s string) (f float64, ok bool) {
	s = strings.Trim(cString(s), " \t\n\v\f\r")
	if strings.IndexByte(s, '_') >= 0 { // Go accepts it between digits
		return 0, false
	}
	if digits := strings.TrimLeft(s, "+-"); len(digits) > 1 && digits[0] == '0' && digits[1]|0x20 == 'x' && !strings.ContainsAny(digits, "pP") {
		s += "p0" // Go wants an exponent
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil || math.IsInf(f, 0) // a number that is too large is infinite
}
