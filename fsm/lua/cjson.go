package lua

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// jsonLibrary holds the members of the library "cjson" (lua-cjson 2.1), including its configuration functions. A
// changed setting lasts only for the script that changes it, because no script may affect the next.
var jsonLibrary = map[string]Value{
	"_NAME":                   "cjson",
	"_VERSION":                "2.1.0",
	"decode":                  jsonDecode,
	"decode_invalid_numbers":  jsonSwitch(func(s *jsonSettings) *string { return &s.decodeInvalid }),
	"decode_max_depth":        jsonNumber(math.MaxInt32, func(s *jsonSettings) *int { return &s.decodeDepth }),
	"encode":                  jsonEncode,
	"encode_invalid_numbers":  jsonSwitch(func(s *jsonSettings) *string { return &s.encodeInvalid }, "null"),
	"encode_keep_buffer":      jsonSwitch(func(s *jsonSettings) *string { return &s.keepBuffer }),
	"encode_max_depth":        jsonNumber(math.MaxInt32, func(s *jsonSettings) *int { return &s.encodeDepth }),
	"encode_number_precision": jsonNumber(14, func(s *jsonSettings) *int { return &s.precision }),
	"encode_sparse_array":     jsonSparseArray,
	"null":                    Null,
}

type jsonSettings struct {
	encodeDepth, decodeDepth     int    // deepest nesting of tables that encoding and decoding accept
	encodeInvalid, decodeInvalid string // "on" if infinity and NaN are allowed; encodeInvalid may also be "null"
	keepBuffer                   string // setting of encode_keep_buffer, which has no effect
	precision                    int    // significant digits of an encoded number
	sparseConvert                bool   // encode an excessively sparse array as an object, instead of failing
	sparseRatio, sparseSafe      int
}

// maxJSONDepth caps the nesting depth of JSON and MessagePack data, whatever a script configures, because each level
// takes Go stack.
const maxJSONDepth = 1000

func (vm *VM) jsonSettings() *jsonSettings {
	if vm.json == nil {
		vm.json = &jsonSettings{encodeDepth: 1000, decodeDepth: 1000, encodeInvalid: "off", decodeInvalid: "on",
			keepBuffer: "on", precision: 14, sparseRatio: 2, sparseSafe: 10}
	}
	return vm.json
}

// jsonNumber returns a cjson configuration function for a numeric setting, whose valid range is 1 through the parameter
// most. The returned function stores its argument if it gets one, and returns the setting's value.
func jsonNumber(most int, field func(*jsonSettings) *int) Native {
	return func(vm *VM, args []Value) []Value {
		setting := field(vm.jsonSettings())
		vm.setJSONNumber(args, 1, 1, most, setting)
		return vm.one(number(float64(*setting)))
	}
}

func (vm *VM) setJSONNumber(args []Value, n, least, most int, setting *int) {
	if argument(args, n) == nil {
		return
	}
	value := vm.intArg(args, n)
	if value < least || value > most {
		vm.failArgument(n, "expected integer between %d and %d", least, most)
	}
	*setting = value
}

// jsonSwitch returns a cjson configuration function for a setting that is "off", "on" or one of the words in others.
// The returned function stores its argument if it gets one, and returns the setting's value. A boolean stands for "off"
// or "on", both as argument and as result.
func jsonSwitch(field func(*jsonSettings) *string, others ...string) Native {
	return func(vm *VM, args []Value) []Value {
		setting := field(vm.jsonSettings())
		switch v := argument(args, 1).(type) {
		case nil:
		case bool:
			*setting = map[bool]string{false: "off", true: "on"}[v]
		default:
			word := vm.stringArg(args, 1)
			if !slices.Contains(append(others, "off", "on"), word) {
				vm.failArgument(1, "invalid option '%s'", word)
			}
			*setting = word
		}
		if slices.Contains(others, *setting) {
			return vm.one(*setting)
		}
		return vm.one(*setting == "on")
	}
}

func jsonSparseArray(vm *VM, args []Value) []Value {
	s := vm.jsonSettings()
	if v, ok := argument(args, 1).(bool); ok {
		s.sparseConvert = v
	} else if argument(args, 1) != nil {
		vm.failArgument(1, "invalid option '%s'", vm.stringArg(args, 1))
	}
	vm.setJSONNumber(args, 2, 0, math.MaxInt32, &s.sparseRatio)
	vm.setJSONNumber(args, 3, 0, math.MaxInt32, &s.sparseSafe)
	return vm.Results(s.sparseConvert, number(float64(s.sparseRatio)), number(float64(s.sparseSafe)))
}

// jsonEncoder is the state of one call of cjson.encode.
type jsonEncoder struct {
	*jsonSettings
	buffer
}

func jsonEncode(vm *VM, args []Value) []Value {
	if len(args) != 1 {
		vm.failArgument(1, "expected 1 argument")
	}
	e := jsonEncoder{vm.jsonSettings(), buffer{vm: vm}}
	e.value(args[0], 0)
	return vm.one(e.String())
}

func (e *jsonEncoder) fail(v Value, problem string) {
	e.vm.Fail("Cannot serialise %s: %s", typeName(v), problem)
}

func (e *jsonEncoder) value(v Value, depth int) {
	e.vm.Charge(10)
	switch v := v.(type) {
	case nil, *userdata:
		e.write("null")
	case bool:
		e.write(strconv.FormatBool(v))
	case float64:
		e.vm.Charge(10)
		e.vm.Supplement(10)
		e.number(v)
	case string:
		e.string(v)
	case *Table:
		depth++
		if depth > min(e.encodeDepth, maxJSONDepth) {
			e.vm.Fail("Cannot serialise, excessive nesting (%d)", depth)
		}
		if n := e.listLength(v); n > 0 {
			e.list(v, n, depth)
		} else {
			e.object(v, depth)
		}
	default:
		e.fail(v, "type not supported")
	}
}

func (e *jsonEncoder) number(f float64) {
	switch invalid := math.IsNaN(f) || math.IsInf(f, 0); {
	case invalid && e.encodeInvalid == "off":
		e.fail(f, "must not be NaN or Inf")
	case invalid && e.encodeInvalid == "null":
		e.write("null")
	case e.precision < 14:
		e.write(FormatNumber(f, e.precision))
	default:
		e.write(formatNumber(f))
	}
}

// listLength returns the table's highest index if it is to be encoded as a JSON array, and 0 if as an object. An array
// has only positive integer keys, and is not excessively sparse.
func (e *jsonEncoder) listLength(t *Table) int {
	e.vm.Charge(len(t.entries) / 2)
	highest, n := float64(len(t.array)), len(t.array)
	for _, entry := range t.entries {
		if entry.value == nil {
			continue
		}
		k, ok := entry.key.(float64)
		if !ok || k < 1 || k != math.Floor(k) {
			return 0
		}
		highest, n = max(highest, k), n+1
	}
	if e.sparseRatio > 0 && highest > float64(n)*float64(e.sparseRatio) && highest > float64(e.sparseSafe) {
		if !e.sparseConvert {
			e.fail(t, "excessively sparse array")
		}
		return 0
	}
	return int(min(highest, math.MaxInt32))
}

func (e *jsonEncoder) list(t *Table, n, depth int) {
	e.write("[")
	for i := 1; i <= n; i++ {
		if i > 1 {
			e.write(",")
		}
		e.value(e.vm.element(t, i), depth)
	}
	e.write("]")
}

func (e *jsonEncoder) object(t *Table, depth int) {
	e.vm.Supplement(len(t.array) / 2) // count steps for the table's whole array part, because Each also visits its nil holes
	e.write("{")
	first := true
	t.Each(func(key, value Value) bool {
		if !first {
			e.write(",")
		}
		first = false
		text, ok := e.vm.Text(key)
		if !ok {
			e.fail(key, "table key must be a number or string")
		}
		e.string(text)
		e.write(":")
		e.value(value, depth)
		return true
	})
	e.write("}")
}

// jsonEscapes maps each byte to its escape sequence in a JSON string, or to "" if it needs none.
var jsonEscapes = func() (escapes [256]string) {
	for c := range 0x20 {
		escapes[c] = fmt.Sprintf(`\u%04x`, c)
	}
	escapes[0x7f] = `\u007f`
	for c, escape := range map[byte]string{'"': `\"`, '\\': `\\`, '/': `\/`, '\b': `\b`, '\t': `\t`, '\n': `\n`, '\f': `\f`, '\r': `\r`} {
		escapes[c] = escape
	}
	return escapes
}()

func (e *jsonEncoder) string(s string) {
	e.vm.Charge(len(s) / 8)
	e.write(`"`)
	written := 0
	for i := range len(s) {
		if escape := jsonEscapes[s[i]]; escape != "" {
			e.vm.Surcharge(8)
			e.write(s[written:i])
			e.write(escape)
			written = i + 1
		}
	}
	e.write(s[written:])
	e.write(`"`)
}
