package lua

import (
	"math"
	"strings"
)

// baseLibrary holds Lua's basic functions, such as pairs and pcall, which are globals instead of members of a library
// table.
var baseLibrary = map[string]Value{
	"_VERSION":       "Lua 5.1",
	"assert":         baseAssert,
	"collectgarbage": collectGarbage,
	"error":          baseError,
	"gcinfo":         func(vm *VM, _ []Value) []Value { return vm.one(0.) },
	"getmetatable":   getMetatable,
	"ipairs":         ipairs,
	"load":           load,
	"loadstring":     loadString,
	"next":           nextKey,
	"pairs":          pairs,
	"pcall":          pcall,
	"rawequal":       rawEqual,
	"rawget":         func(vm *VM, args []Value) []Value { return vm.one(vm.get(vm.tableArg(args, 1), vm.anyArg(args, 2))) },
	"rawset":         rawSet,
	"select":         selectArguments,
	"setmetatable":   setMetatable,
	"tonumber":       baseToNumber,
	"tostring":       toString,
	"type":           func(vm *VM, args []Value) []Value { return vm.one(typeName(vm.anyArg(args, 1))) },
	"unpack":         unpack,
	"xpcall":         xpcall,
}

func baseAssert(vm *VM, args []Value) []Value {
	if !isTruthy(vm.anyArg(args, 1)) {
		message := "assertion failed!"
		if argument(args, 2) != nil {
			message = vm.stringArg(args, 2)
		}
		vm.Fail("%s", cString(message))
	}
	return args
}

// collectGarbage implements collectgarbage. It only validates its option and returns 0, because the script's real
// memory use is unknown, and the result must be the same on every node.
func collectGarbage(vm *VM, args []Value) []Value {
	if argument(args, 1) != nil {
		option := vm.stringArg(args, 1)
		vm.ChargeCopies(len(option))
		if !strings.Contains(" stop restart collect count step setpause setstepmul ", " "+option+" ") {
			vm.failArgument(1, "invalid option '%s'", option)
		}
	}
	return vm.one(0.)
}

// baseError implements error(value, level). It prefixes a string value with a source position. Level 1 is the position
// of the call of error, level 2 the position from which the enclosing function was called, and so on.
func baseError(vm *VM, args []Value) []Value {
	value, level := argument(args, 1), vm.optionalInt(args, 2, 1)
	if text, ok := Text(value); ok && level > 0 {
		at := vm.callSite()
		for f := vm.frame; level > 1; level-- {
			vm.Charge(1)
			at = nil
			if f == nil {
				break // the level argument of error() is deeper than the call stack, so the message gets no position
			}
			if !f.direct { // a native function has called frame f, and counts as one stack level for error() too
				level--
				if level == 1 {
					break
				}
			}
			at, f = f.site, f.caller
		}
		vm.Allocate(len(text) + 64)
		vm.ChargeCopies(len(text))
		value = at.position() + text
	}
	vm.Throw(value)
	return nil
}

func getMetatable(vm *VM, args []Value) []Value {
	switch v := vm.anyArg(args, 1).(type) {
	case string:
		return vm.one(vm.env.stringMeta)
	case *Table:
		if v.meta == nil {
			break
		}
		if shown := v.meta.Get("__metatable"); shown != nil {
			return vm.one(shown)
		}
		return vm.one(v.meta)
	}
	return vm.one(nil)
}

func setMetatable(vm *VM, args []Value) []Value {
	t := vm.tableArg(args, 1)
	meta, ok := argument(args, 2).(*Table)
	if !ok && (len(args) < 2 || args[1] != nil) {
		vm.failArgument(2, "nil or table expected")
	}
	if t.meta != nil && t.meta.Get("__metatable") != nil {
		vm.Fail("cannot change a protected metatable")
	}
	vm.checkWritable(t, nil)
	t.meta = meta
	vm.hold(1)
	return vm.one(t)
}

func rawEqual(vm *VM, args []Value) []Value {
	a, b := vm.anyArg(args, 1), vm.anyArg(args, 2)
	vm.Charge(min(textLength(a), textLength(b)) / 64)
	vm.Surcharge(min(textLength(a), textLength(b)) / 64)
	return vm.one(a == b)
}

func rawSet(vm *VM, args []Value) []Value {
	t := vm.tableArg(args, 1)
	vm.set(t, vm.anyArg(args, 2), vm.anyArg(args, 3), nil)
	return vm.one(t)
}

var nextKey = &Function{native: func(vm *VM, args []Value) []Value {
	return vm.nextEntry(vm.tableArg(args, 1), &position{key: argument(args, 2)})
}}

// nextEntry advances the iterator p to the next key of t, and returns that key and its value, or nil at the end.
func (vm *VM) nextEntry(t *Table, p *position) []Value {
	if s, ok := p.key.(string); ok {
		vm.chargeKey(t, s)
	}
	if !t.next(p) {
		vm.fail(nil, "invalid key to 'next'")
	}
	vm.Charge(5 + p.skipped/2)
	if p.key == nil {
		return vm.one(nil)
	}
	return vm.Results(p.key, p.value)
}

func pairs(vm *VM, args []Value) []Value { return vm.Results(nextKey, vm.tableArg(args, 1), nil) }

var ipairsStep = &Function{native: func(vm *VM, args []Value) []Value {
	i := vm.intArg(args, 2) + 1
	value := vm.tableArg(args, 1).get(float64(i))
	if value == nil {
		return nil
	}
	return vm.Results(number(float64(i)), value)
}}

func ipairs(vm *VM, args []Value) []Value { return vm.Results(ipairsStep, vm.tableArg(args, 1), 0.) }

// pcall implements Lua's pcall. If the error is a table with a field "err", as redis.call raises it, pcall returns that
// field's text instead of the table.
func pcall(vm *VM, args []Value) []Value {
	if len(args) == 0 {
		return vm.Results(false, "bad argument #1 to 'pcall' (value expected)")
	}
	results, err := vm.try(args[0], args[1:])
	if err != nil {
		value := err.Value
		if t, ok := value.(*Table); ok {
			if text, ok := t.Get("err").(string); ok {
				value = text
			}
		}
		return vm.Results(false, value)
	}
	vm.Allocate(16 * len(results))
	return append([]Value{true}, results...)
}

// xpcall implements Lua's xpcall. It calls the error handler only after the stack has been unwound, so that nested
// handlers cannot exhaust the stack.
func xpcall(vm *VM, args []Value) []Value {
	handler, success := vm.anyArg(args, 2), true
	results, err := vm.try(args[0], nil)
	if err != nil {
		success = false
		results, err = vm.try(handler, []Value{err.Value})
		if err != nil {
			results = []Value{err.Value}
		}
	}
	vm.Allocate(16 * len(results))
	return append([]Value{success}, results...)
}

func selectArguments(vm *VM, args []Value) []Value {
	if argument(args, 1) == "#" {
		return vm.one(number(float64(len(args) - 1)))
	}
	n := vm.intArg(args, 1)
	if n < 0 {
		n = max(0, len(args)+n)
	}
	if n == 0 {
		vm.failArgument(1, "index out of range")
	}
	return args[min(n, len(args)):]
}

// maxResults is the largest number of values that a table or a string can be unpacked to.
const maxResults = 7990

func unpack(vm *VM, args []Value) []Value {
	t := vm.tableArg(args, 1)
	first, last := vm.optionalInt(args, 2, 1), vm.optionalInt(args, 3, len(t.array))
	if first > last {
		return nil
	}
	if last-first < 0 || last-first >= maxResults {
		vm.Fail("too many results to unpack")
	}
	vm.Charge(last - first)
	values := vm.newLocals(last - first + 1)
	for i := range values {
		values[i] = vm.element(t, first+i)
	}
	return values
}

func toString(vm *VM, args []Value) []Value {
	v := vm.anyArg(args, 1)
	if f := metamethod(v, "__tostring"); f != nil {
		return vm.one(first(vm.call(f, []Value{v}, nil)))
	}
	if text, ok := vm.text(v); ok {
		return vm.one(text)
	}
	return vm.one(displayString(v))
}

func baseToNumber(vm *VM, args []Value) []Value {
	base := vm.optionalInt(args, 2, 10)
	if base == 10 {
		v := vm.anyArg(args, 1)
		vm.Charge(10 + textLength(v)/2)
		vm.Surcharge(textLength(v) / 2)
		if f, ok := vm.toNumber(v); ok {
			return vm.one(number(f))
		}
		return vm.one(nil)
	}
	text := vm.stringArg(args, 1)
	if base < 2 || base > 36 {
		vm.failArgument(2, "base out of range")
	}
	vm.Charge(len(text) / 4)
	vm.Supplement(5 * len(text))
	if f, ok := parseInteger(text, base); ok {
		return vm.one(number(f))
	}
	return vm.one(nil)
}

// parseInteger parses an integer in a base other than 10 for tonumber, as C's strtoul does.
func parseInteger(text string, base int) (f float64, ok bool) {
	text = strings.Trim(cString(text), " \t\n\v\f\r")
	digits, negative := strings.CutPrefix(text, "-")
	if !negative {
		digits = strings.TrimPrefix(digits, "+")
	}
	if len(digits) > 2 && base == 16 && digits[0] == '0' && digits[1]|0x20 == 'x' {
		digits = digits[2:]
	}
	n, tooLarge := uint64(0), false
	for _, c := range []byte(strings.ToLower(digits)) {
		digit := strings.IndexByte("0123456789abcdefghijklmnopqrstuvwxyz"[:base], c)
		if digit < 0 {
			return 0, false
		}
		next := n*uint64(base) + uint64(digit)
		tooLarge = tooLarge || n > math.MaxUint64/uint64(base) || next < n
		n = next
	}
	switch {
	case tooLarge:
		n = math.MaxUint64
	case negative:
		n = -n
	}
	return float64(n), digits != ""
}

func loadString(vm *VM, args []Value) []Value {
	source := vm.stringArg(args, 1)
	name := source
	if argument(args, 2) != nil {
		name = vm.stringArg(args, 2)
	}
	return vm.load(source, name)
}

// load implements Lua's load, which calls a function repeatedly to get the parts of the source.
func load(vm *VM, args []Value) []Value {
	f, name := vm.functionArg(args, 1), "=(load)"
	if argument(args, 2) != nil {
		name = vm.stringArg(args, 2)
	}
	source := buffer{vm: vm}
	for {
		part := first(vm.call(f, nil, nil))
		if part == nil {
			break
		}
		text, ok := vm.Text(part)
		if !ok {
			vm.Fail("reader function must return a string")
		}
		if text == "" {
			break
		}
		source.write(text)
	}
	return vm.load(source.String(), name)
}

func (vm *VM) load(source, name string) []Value {
	vm.Charge(300) // fixed cost of compiling, however short the source is
	vm.Surcharge(400)
	vm.Allocate(parseBytes * len(source))
	vm.Surcharge(25 * len(source))
	vm.Supplement(10*len(source) + literalSteps(source))
	code, err := vm.env.compile(source, name)
	if err != nil {
		return vm.Results(nil, err.Error())
	}
	return vm.one(&Function{code: code})
}
