package lua

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"holdfast/fsm/internal/pieces"
)

// jsonDecoder is the state of one call of cjson.decode.
type jsonDecoder struct {
	*jsonSettings
	vm *VM
	in string
	at int

	token jsonToken
	value Value // Lua value of the current token, if it is a string, number, boolean or null
	start int   // offset of the current token, or of the defect in an invalid one
}

// jsonToken is the kind of a JSON token, as cjson's error messages name it. For an invalid token it is the description
// of the defect.
type jsonToken string

const (
	jsonObject   jsonToken = "T_OBJ_BEGIN"
	jsonEndObj   jsonToken = "T_OBJ_END"
	jsonArray    jsonToken = "T_ARR_BEGIN"
	jsonEndArray jsonToken = "T_ARR_END"
	jsonString   jsonToken = "T_STRING"
	jsonNumeral  jsonToken = "T_NUMBER"
	jsonBoolean  jsonToken = "T_BOOLEAN"
	jsonNull     jsonToken = "T_NULL"
	jsonColon    jsonToken = "T_COLON"
	jsonComma    jsonToken = "T_COMMA"
	jsonEnd      jsonToken = "T_END"
)

func jsonDecode(vm *VM, args []Value) []Value {
	if len(args) != 1 {
		vm.failArgument(1, "expected 1 argument")
	}
	d := jsonDecoder{jsonSettings: vm.jsonSettings(), vm: vm, in: vm.stringArg(args, 1)}
	vm.Charge(len(d.in) / 4)
	vm.Surcharge(len(d.in) / 4)
	if len(d.in) > 1 && strings.IndexByte(d.in[:2], 0) >= 0 {
		vm.Fail("JSON parser does not support UTF-16 or UTF-32")
	}
	d.next()
	value := d.read(0)
	d.next()
	if d.token != jsonEnd {
		d.fail("the end")
	}
	return vm.one(value)
}

// fail raises the error that the current token is not the expected one.
func (d *jsonDecoder) fail(expected string) {
	d.vm.Fail("Expected %s but found %s at character %d", expected, d.token, d.start+1)
}

// read decodes the JSON value that begins with the current token. depth is the number of enclosing arrays and objects.
func (d *jsonDecoder) read(depth int) Value {
	switch d.token {
	case jsonString, jsonNumeral, jsonBoolean, jsonNull:
		return d.value
	case jsonObject:
		return d.object(d.descend(depth))
	case jsonArray:
		return d.array(d.descend(depth))
	}
	d.fail("value")
	return nil
}

func (d *jsonDecoder) descend(depth int) int {
	depth++
	if depth > min(d.decodeDepth, maxJSONDepth) {
		d.vm.Fail("Found too many nested data structures (%d) at character %d", depth, d.at)
	}
	return depth
}

func (d *jsonDecoder) object(depth int) Value {
	t := d.vm.NewTable(0, 0)
	d.next()
	if d.token == jsonEndObj {
		return t
	}
	for {
		if d.token != jsonString {
			d.fail("object key string")
		}
		key := d.value
		d.next()
		if d.token != jsonColon {
			d.fail("colon")
		}
		d.next()
		d.vm.set(t, key, d.read(depth), nil)
		d.next()
		switch d.token {
		case jsonEndObj:
			return t
		case jsonComma:
			d.next()
		default:
			d.fail("comma or object end")
		}
	}
}

func (d *jsonDecoder) array(depth int) Value {
	t := d.vm.NewTable(0, 0)
	d.next()
	if d.token == jsonEndArray {
		return t
	}
	for i := 1; ; i++ {
		d.vm.set(t, float64(i), d.read(depth), nil)
		d.next()
		switch d.token {
		case jsonEndArray:
			return t
		case jsonComma:
			d.next()
		default:
			d.fail("comma or array end")
		}
	}
}

// next reads the next token. A zero byte ends the input, as it does in cjson's C code.
func (d *jsonDecoder) next() {
	for d.at < len(d.in) && isJSONSpace(d.in[d.at]) {
		d.at++
	}
	d.vm.Charge(15)
	d.vm.Surcharge(8)
	d.start = d.at
	rest := d.in[d.at:]
	if rest == "" || rest[0] == 0 {
		d.token = jsonEnd
		return
	}
	if i := strings.IndexByte("{}[]:,", rest[0]); i >= 0 {
		d.token = [...]jsonToken{jsonObject, jsonEndObj, jsonArray, jsonEndArray, jsonColon, jsonComma}[i]
		d.at++
		return
	}
	switch {
	case rest[0] == '"':
		d.string()
	case strings.HasPrefix(rest, "true"):
		d.token, d.value, d.at = jsonBoolean, true, d.at+4
	case strings.HasPrefix(rest, "false"):
		d.token, d.value, d.at = jsonBoolean, false, d.at+5
	case strings.HasPrefix(rest, "null"):
		d.token, d.value, d.at = jsonNull, Null, d.at+4
	case isInvalidNumber(rest):
		d.token = "invalid number"
		if d.decodeInvalid == "on" {
			d.number(rest)
		}
	case rest[0] == '-' || isDigit(rest[0]):
		d.number(rest)
	default:
		d.token = "invalid token"
	}
}

func isJSONSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

// isInvalidNumber reports whether s begins with a number that C's strtod accepts but JSON forbids, such as "+1", "01",
// "0x1" or "inf".
func isInvalidNumber(s string) bool {
	if s[0] == '+' {
		return true
	}
	s = strings.TrimPrefix(s, "-")
	if len(s) > 1 && s[0] == '0' {
		return isDigit(s[1]) || s[1]|0x20 == 'x'
	}
	word := strings.ToLower(s[:min(len(s), 3)])
	return word == "inf" || word == "nan"
}

// number reads the longest prefix of s that C's strtod would accept, as the current token.
func (d *jsonDecoder) number(s string) {
	n := numberLength(s)
	d.vm.Supplement(NumberSteps(s[:n]) + n/4)
	f, ok := parseNumber(s[:n])
	d.token = jsonNumeral
	if !ok {
		d.token = "invalid number"
	}
	d.value = number(f)
	d.at += n
}

// numberLength returns the length of the longest number that a text begins with.
func numberLength(s string) int {
	i := 0
	if strings.IndexByte("+-", s[0]) >= 0 {
		i++
	}
	for _, word := range []string{"infinity", "inf", "nan"} {
		if len(s) >= i+len(word) && strings.EqualFold(s[i:i+len(word)], word) {
			return i + len(word)
		}
	}
	digits, exponent := "0123456789", "eE"
	if len(s) > i+2 && s[i] == '0' && s[i+1]|0x20 == 'x' {
		i, digits, exponent = i+2, "0123456789abcdefABCDEF", "pP"
	}
	i += span(s[i:], digits)
	if i < len(s) && s[i] == '.' {
		i += 1 + span(s[i+1:], digits)
	}
	if i < len(s) && strings.IndexByte(exponent, s[i]) >= 0 {
		sign := 1 + span(s[i+1:min(i+2, len(s))], "+-")
		if n := span(s[i+sign:], "0123456789"); n > 0 {
			i += sign + n
		}
	}
	return i
}

// span returns the length of the longest prefix of s whose bytes are all in set.
func span(s, set string) int { return len(s) - len(strings.TrimLeft(s, set)) }

func (d *jsonDecoder) string() {
	begin := d.at + 1
	if end := strings.IndexAny(d.in[begin:], "\"\\"); end >= 0 && d.in[begin+end] == '"' {
		d.token, d.value, d.at = jsonString, d.in[begin:begin+end], begin+end+1 // a string without escapes needs no copy
		return
	}
	var text []byte
	for d.at++; d.at < len(d.in); {
		switch d.in[d.at] {
		case '"':
			d.at++
			d.vm.Allocate(2 * len(text))
			d.token, d.value = jsonString, pieces.String(text)
			return
		case '\\':
			length, r, problem := jsonEscape(d.in[d.at:])
			if problem != "" {
				d.token, d.start = problem, d.at
				return
			}
			d.vm.Supplement(length / 2)
			text = pieces.Append(text, utf8.AppendRune(make([]byte, 0, utf8.UTFMax), r))
			d.at += length
		default:
			from := d.at
			for d.at < len(d.in) && d.in[d.at] != '"' && d.in[d.at] != '\\' {
				d.at++
			}
			text = pieces.AppendString(text, d.in[from:d.at])
		}
	}
	d.token, d.start = "unexpected end of string", d.at
}

// jsonEscape decodes the escape sequence at the start of s, and returns its length in bytes and its character. problem
// describes an invalid sequence, and is "" otherwise.
func jsonEscape(s string) (length int, r rune, problem jsonToken) {
	if len(s) < 2 {
		return len(s), 0, ""
	}
	if s[1] != 'u' {
		i := strings.IndexByte(`"\/bfnrt`, s[1])
		if i < 0 {
			return 0, 0, "invalid escape code"
		}
		return 2, rune("\"\\/\b\f\n\r\t"[i]), ""
	}
	length, r = 6, codeUnit(s)
	if utf16.IsSurrogate(r) && len(s) > 6 {
		length, r = 12, utf16.DecodeRune(r, codeUnit(s[6:]))
	}
	if r < 0 || utf16.IsSurrogate(r) || r == utf8.RuneError && length == 12 {
		return 0, 0, "invalid unicode escape code"
	}
	return length, r, ""
}

// codeUnit decodes the UTF-16 code unit of an escape sequence like \u00e9 at the start of s. It returns -1 if s begins
// with no such sequence.
func codeUnit(s string) rune {
	if len(s) < 6 || s[:2] != `\u` {
		return -1
	}
	n, err := strconv.ParseUint(s[2:6], 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}
