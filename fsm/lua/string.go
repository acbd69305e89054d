package lua

import (
	"strings"

	"holdfast/fsm/internal/pieces"
)

var stringLibrary = map[string]Value{
	"byte": stringByte,
	"char": stringChar,
	"dump": func(vm *VM, args []Value) []Value {
		vm.functionArg(args, 1)
		vm.Fail("unable to dump given function")
		return nil
	},
	"find":    func(vm *VM, args []Value) []Value { return vm.search(args, true) },
	"format":  stringFormat,
	"gfind":   stringMatches,
	"gmatch":  stringMatches,
	"gsub":    stringReplace,
	"len":     func(vm *VM, args []Value) []Value { return vm.one(number(float64(len(vm.stringArg(args, 1))))) },
	"lower":   func(vm *VM, args []Value) []Value { return vm.mapBytes(args, 'A', 'Z') },
	"match":   func(vm *VM, args []Value) []Value { return vm.search(args, false) },
	"rep":     stringRepeat,
	"reverse": stringReverse,
	"sub":     stringSub,
	"upper":   func(vm *VM, args []Value) []Value { return vm.mapBytes(args, 'a', 'z') },
}

// offset converts a Lua string position, which counts from the end if it is negative, to a position that counts from 1.
// A position before the string becomes 0.
func offset(position, length int) int {
	if position < 0 {
		position += length + 1
	}
	return max(position, 0)
}

// part returns the substring of argument 1 between the inclusive positions in arguments 2 and 3, as string.sub does.
// first and last are the defaults for those positions.
func (vm *VM) part(args []Value, first, last int) string {
	s := vm.stringArg(args, 1)
	first = max(offset(vm.positionArg(args, 2, first), len(s)), 1)
	last = min(offset(vm.positionArg(args, 3, last), len(s)), len(s))
	if first > last {
		return ""
	}
	return s[first-1 : last]
}

func stringSub(vm *VM, args []Value) []Value {
	vm.stringArg(args, 1)
	vm.numberArg(args, 2)
	s := vm.part(args, 1, -1)
	vm.Allocate(16)
	return vm.one(s)
}

func stringByte(vm *VM, args []Value) []Value {
	first := vm.positionArg(args, 2, 1)
	s := vm.part(args, 1, first)
	if len(s) >= maxResults {
		vm.Fail("string slice too long")
	}
	values := vm.newLocals(len(s))
	for i := range values {
		values[i] = smallNumbers[s[i]]
	}
	vm.Charge(len(s))
	return values
}

func stringChar(vm *VM, args []Value) []Value {
	vm.Allocate(len(args))
	text := make([]byte, len(args))
	for i := range args {
		c := vm.intArg(args, i+1)
		if c != int(byte(c)) {
			vm.failArgument(i+1, "invalid value")
		}
		text[i] = byte(c)
	}
	return vm.one(string(text))
}

func stringRepeat(vm *VM, args []Value) []Value {
	s, n := vm.stringArg(args, 1), max(vm.intArg(args, 2), 0)
	if len(s) > 0 && n > vm.limits.Memory/len(s) {
		n = vm.limits.Memory/len(s) + 1 // cap the repeat count at just enough to exceed the memory limit, so that len(s)*n cannot overflow
	}
	vm.Allocate(16 + len(s)*n)
	return vm.one(pieces.Repeat(s, n))
}

func stringReverse(vm *VM, args []Value) []Value {
	s := vm.stringArg(args, 1)
	vm.Allocate(2 * len(s))
	text := make([]byte, len(s))
	for i := range text {
		text[i] = s[len(s)-1-i]
	}
	return vm.one((&buffer{buf: text}).String())
}

// mapBytes implements string.lower and string.upper: it flips the case of each byte of argument 1 whose value is in the
// given inclusive range, such as 'A' to 'Z'.
func (vm *VM) mapBytes(args []Value, first, last byte) []Value {
	s := vm.stringArg(args, 1)
	vm.Allocate(2 * len(s))
	text := pieces.Bytes(s)
	for i, c := range text {
		if c >= first && c <= last {
			text[i] = c ^ 0x20
		}
	}
	return vm.one((&buffer{buf: text}).String())
}

// search implements string.find if find is set, and otherwise string.match.
func (vm *VM) search(args []Value, find bool) []Value {
	s, pattern := vm.stringArg(args, 1), vm.stringArg(args, 2)
	vm.Charge(len(pattern) / 8)
	from := min(max(offset(vm.positionArg(args, 3, 1), len(s))-1, 0), len(s))
	if find && (isTruthy(argument(args, 4)) || isPlain(pattern)) {
		vm.Charge((len(s) - from + len(pattern)) / 8)
		vm.Surcharge(len(pattern) / 8)
		i := strings.Index(s[from:], pattern)
		if len(pattern) > 32 { // a long pattern counts as extra script steps, because strings.Index may fall back on a slower rolling hash
			vm.Supplement((len(s) - from) / 8)
		}
		if i < 0 {
			return vm.one(nil)
		}
		return vm.Results(number(float64(from+i+1)), number(float64(from+i+len(pattern))))
	}
	m := newMatcher(vm, s, pattern)
	start, end := m.find(from, m.anchor())
	switch {
	case end < 0:
		return vm.one(nil)
	case !find:
		return m.values(start, end)
	}
	results := vm.Results(number(float64(start+1)), number(float64(end)))
	if m.level > 0 {
		return append(results[:2:2], m.values(start, end)...)
	}
	return results
}

// isPlain reports whether a pattern has no special characters, so that a substring search can replace matching.
func isPlain(pattern string) bool {
	return !strings.ContainsAny(cString(pattern), "^$*+?.([%-")
}

// stringMatches implements string.gmatch: it returns an iterator function that yields the captures of each match in
// turn.
func stringMatches(vm *VM, args []Value) []Value {
	s, pattern := vm.stringArg(args, 1), vm.stringArg(args, 2)
	at, inLibrary := 0, vm.loading
	vm.Allocate(128)
	return vm.one(&Function{native: func(vm *VM, _ []Value) []Value {
		vm.wroteLibrary = vm.wroteLibrary || inLibrary
		m := newMatcher(vm, s, pattern)
		start, end := m.find(at, false) // in gmatch, "^" is not an anchor
		if end < 0 {
			at = len(s) + 1
			return vm.one(nil)
		}
		at = end
		if end == start {
			at++
		}
		return m.values(start, end)
	}})
}

func stringReplace(vm *VM, args []Value) []Value {
	s, pattern, by := vm.stringArg(args, 1), vm.stringArg(args, 2), argument(args, 3)
	switch by.(type) {
	case string, float64, *Table, *Function:
	default:
		vm.failArgument(3, "string/function/table expected")
	}
	most := vm.optionalInt(args, 4, len(s)+1)
	m := newMatcher(vm, s, pattern)
	anchored := m.anchor()
	result := buffer{vm: vm}
	n, copied := 0, 0 // matches so far, and the length of the prefix of s that the result covers
	for from := 0; n < most; {
		start, end := m.find(from, anchored)
		if end < 0 {
			break
		}
		n++
		vm.Charge(15)
		replacement, ok := m.replacement(by, start, end)
		if ok {
			result.write(s[copied:start])
			result.write(replacement)
			copied = end
		}
		from = end
		if end == start {
			from++
		}
		if anchored || from > len(s) {
			break
		}
	}
	result.write(s[copied:])
	return vm.Results(result.String(), number(float64(n)))
}

// replacement returns the text with which string.gsub replaces the match from start to end. by is gsub's third
// argument: a string, a table or a function. ok is false if the match is to stay unchanged.
func (m *matcher) replacement(by Value, start, end int) (text string, ok bool) {
	var v Value
	switch by := by.(type) {
	case *Table:
		v = m.vm.index(by, m.value(0, start, end), m.vm.callSite())
	case *Function:
		v = first(m.vm.call(by, m.values(start, end), nil))
	default:
		text, _ := m.vm.Text(by)
		return m.expand(text, start, end), true
	}
	if !isTruthy(v) {
		return "", false
	}
	text, ok = m.vm.Text(v)
	if !ok {
		m.vm.Fail("invalid replacement value (a %s)", typeName(v))
	}
	return text, true
}

// expand returns gsub's replacement text with %0 replaced by the match, and %1 to %9 by its captures.
func (m *matcher) expand(text string, start, end int) string {
	if strings.IndexByte(text, '%') < 0 {
		return text
	}
	m.vm.Charge(len(text) / 4)
	m.vm.Supplement(len(text) / 4)
	b := buffer{vm: m.vm}
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] != '%':
			b.writeByte(text[i])
		case i+1 == len(text):
			b.write("\x00") // after a trailing '%', Lua's C code reads the string's terminating zero
		case !isDigit(text[i+1]):
			i++
			b.writeByte(text[i])
		default:
			i++
			m.vm.Charge(10)
			part := m.subject[start:end]
			if text[i] != '0' {
				part, _ = m.vm.Text(m.value(int(text[i]-'1'), start, end))
			}
			b.write(part)
		}
	}
	return b.String()
}
