package scan

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"unicode/utf16"
	"unicode/utf8"
)

// The JSON scanner accepts RFC 8259, and does not validate UTF-8. JSON is the hot path, so the scanner builds no index
// of the value's items (see outline) and passes offsets instead: each function takes the offset of a token and returns
// the offset after it, or -1 if the input is malformed.

func (s *Scanner) json(steps []step) leaf {
	end, l := s.jsonValue(jsonSpace(s.in, 0), steps, 0)
	if end < 0 || jsonSpace(s.in, end) != len(s.in) {
		return leaf{kind: malformed}
	}
	return l
}

// jsonValue reads the value at offset i, which the Path being looked up passes through. steps is the rest of that Path.
// It returns the offset after the value, and the leaf that those steps lead to.
func (s *Scanner) jsonValue(i int, steps []step, depth int) (int, leaf) {
	b := s.in
	if len(steps) == 0 || i >= len(b) || b[i] != '{' && b[i] != '[' {
		end := jsonSkip(b, i, depth)
		if end < 0 {
			return -1, leaf{}
		}
		s.jsonReached = i
		l := s.jsonLeaf(b[i:end])
		if len(steps) > 0 {
			l = within(l)
		}
		return end, l
	}
	closer, l := b[i]+2, leaf{kind: absent} // in ASCII, ']' is '['+2 and '}' is '{'+2
	i, more := jsonOpen(b, i, depth)
	for n := 0; more; n++ {
		onPath := n == steps[0].index
		if closer == '}' {
			end, escaped := jsonString(b, i)
			if end < 0 {
				return -1, l
			}
			key := b[i+1 : end-1]
			if escaped {
				key = s.jsonUnescape(key)
			}
			onPath, i = steps[0].matches(key), jsonColon(b, end)
		}
		if i < 0 {
			break
		}
		if onPath { // among duplicate keys the last wins, as in JSON.parse and json_decode
			i, l = s.jsonValue(i, steps[1:], depth+1)
		} else {
			i = jsonSkip(b, i, depth+1)
		}
		i, more = jsonComma(b, i, closer)
		if len(steps) == 1 {
			s.jsonMembers = n + 1
		}
	}
	return i, l
}

func (s *Scanner) jsonLeaf(token []byte) leaf {
	switch c := token[0]; {
	case c == '"':
		text := token[1 : len(token)-1]
		if bytes.IndexByte(text, '\\') >= 0 {
			text = s.jsonUnescape(text)
		}
		return textLeaf(text)
	case c == 'n' || c == 'f':
		return leaf{kind: absent}
	case isInteger(token):
		return leaf{found, token}
	}
	return leaf{kind: unfit}
}

// isInteger reports whether text is an integer in canonical decimal form: without leading zeros, and not -0.
func isInteger(text []byte) bool {
	i := 0
	if len(text) > 1 && text[0] == '-' {
		i = 1
	}
	return digits(text, i) == len(text) && (text[i] != '0' || len(text) == 1)
}

// digits returns the offset after the run of decimal digits that starts at from, or -1 if there is no digit there.
func digits(b []byte, from int) int {
	i := from
	for i < len(b) && b[i]-'0' < 10 {
		i++
	}
	if i == from {
		return -1
	}
	return i
}

func jsonSkip(b []byte, i, depth int) int {
	if uint(i) >= uint(len(b)) {
		return -1
	}
	switch c := b[i]; c {
	case '"':
		i, _ = jsonString(b, i)
		return i
	case '{', '[':
		i, more := jsonOpen(b, i, depth)
		for more {
			if c == '{' {
				i, _ = jsonString(b, i)
				i = jsonColon(b, i)
			}
			i, more = jsonComma(b, jsonSkip(b, i, depth+1), c+2)
		}
		return i
	case 't':
		return jsonWord(b, i, "true")
	case 'f':
		return jsonWord(b, i, "false")
	case 'n':
		return jsonWord(b, i, "null")
	}
	return jsonNumber(b, i)
}

func jsonSpace(b []byte, i int) int {
	for uint(i) < uint(len(b)) && b[i] <= ' ' && (b[i] == ' ' || b[i] == '\n' || b[i] == '\t' || b[i] == '\r') {
		i++
	}
	return i
}

func has(b []byte, i int, c byte) bool { return uint(i) < uint(len(b)) && b[i] == c }

// jsonOpen reads the opening bracket of an object or array at offset i. It returns the next offset, and whether the
// container has a member.
func jsonOpen(b []byte, i, depth int) (int, bool) {
	if depth >= MaxDepth {
		return -1, false
	}
	next := jsonSpace(b, i+1)
	if has(b, next, b[i]+2) {
		return next + 1, false
	}
	return next, true
}

// jsonComma reads the comma or closing bracket after a member. It returns the next offset, and whether another member
// follows.
func jsonComma(b []byte, i int, closer byte) (int, bool) {
	i = jsonSpace(b, i)
	switch {
	case has(b, i, ','):
		return jsonSpace(b, i+1), true
	case has(b, i, closer):
		return i + 1, false
	}
	return -1, false
}

func jsonColon(b []byte, i int) int {
	i = jsonSpace(b, i)
	if !has(b, i, ':') {
		return -1
	}
	return jsonSpace(b, i+1)
}

func jsonWord(b []byte, i int, word string) int {
	if len(b)-i < len(word) || string(b[i:i+len(word)]) != word {
		return -1
	}
	return i + len(word)
}

func jsonNumber(b []byte, i int) int {
	if b[i] == '-' {
		i++
	}
	if has(b, i, '0') {
		i++
	} else {
		i = digits(b, i)
	}
	if has(b, i, '.') {
		i = digits(b, i+1)
	}
	if has(b, i, 'e') || has(b, i, 'E') {
		i++
		if has(b, i, '+') || has(b, i, '-') {
			i++
		}
		i = digits(b, i)
	}
	return i
}

func jsonString(b []byte, i int) (end int, escaped bool) {
	if !has(b, i, '"') {
		return -1, false
	}
	for i++; i < len(b); i++ {
		// Skip eight bytes at a time, up to the first quote, backslash or control character.
		for ; i+8 < len(b); i += 8 {
			const ones, highs = 0x0101010101010101, 0x8080808080808080
			w := binary.LittleEndian.Uint64(b[i:])
			if hits := ((w ^ '"'*ones - ones) | (w ^ '\\'*ones - ones) | (w - ' '*ones)) &^ w & highs; hits != 0 {
				i += bits.TrailingZeros64(hits) / 8
				break
			}
		}
		switch c := b[i]; {
		case c == '"':
			return i + 1, escaped
		case c < ' ':
			return -1, false
		case c == '\\':
			if jsonUnit(b[i:]) < 0 && (i+1 == len(b) || jsonEscapes[b[i+1]] == 0) {
				return -1, false
			}
			i, escaped = i+1, true
		}
	}
	return -1, false
}

var jsonEscapes = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// jsonUnit returns the UTF-16 code unit of the \uXXXX escape that b begins with, or -1 if there is no such escape.
func jsonUnit(b []byte) (unit rune) {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return -1
	}
	for _, c := range b[2:6] {
		switch {
		case c-'0' < 10:
			unit = unit<<4 | rune(c-'0')
		case c|0x20-'a' < 6:
			unit = unit<<4 | rune(c|0x20-'a'+10)
		default:
			return -1
		}
	}
	return unit
}

// jsonUnescape decodes the content of a valid JSON string. A lone surrogate is encoded in its own three bytes (WTF-8),
// because replacing it with U+FFFD would make distinct user ids equal.
func (s *Scanner) jsonUnescape(text []byte) []byte {
	from := len(s.made)
	s.work += len(text)
	for len(text) > 0 {
		size := 6
		switch unit := jsonUnit(text); {
		case text[0] != '\\':
			s.made, size = append(s.made, text[0]), 1
		case unit < 0:
			s.made, size = append(s.made, jsonEscapes[text[1]]), 2
		case !utf16.IsSurrogate(unit):
			s.made = utf8.AppendRune(s.made, unit)
		default:
			if r := utf16.DecodeRune(unit, jsonUnit(text[6:])); r != utf8.RuneError {
				s.made, size = utf8.AppendRune(s.made, r), 12
			} else {
				s.made = append(s.made, 0xed, 0x80|byte(unit>>6)&0x3f, 0x80|byte(unit)&0x3f)
			}
		}
		text = text[size:]
	}
	return s.made[from:]
}
