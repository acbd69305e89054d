package scan

import (
	"fmt"
	"strconv"
	"strings"
)

// Shape describes the form of session ids, to tell sessions from other keys under the same prefix. The zero Shape
// matches every id. Shapes can be compared with ==.
type Shape struct {
	text     string
	alphabet [4]uint64
	min, max int
}

// ParseShape compiles "" (any id), "uuid", or one character class with a length, written as in a
// regular expression: [a-z0-9]{32} or [A-Za-z0-9,-]{22,256}. There is no negation or escape.
func ParseShape(text string) (Shape, error) {
	s, pattern := Shape{text: text}, text
	switch text {
	case "":
		return s, nil
	case "uuid":
		pattern = "[0-9a-fA-F-]{36}"
	}
	bad := func(why string) (Shape, error) { return Shape{}, fmt.Errorf("shape %.100q: %s", text, why) }
	class, lengths, cut := strings.Cut(pattern, "]{")
	class, opened := strings.CutPrefix(class, "[")
	lengths, closed := strings.CutSuffix(lengths, "}")
	if !cut || !opened || !closed || class == "" || len(text) > maxPathBytes {
		return bad("expected uuid, [alphabet]{length} or [alphabet]{min,max}")
	}
	if class[0] == '^' || strings.ContainsAny(class, `\[]`) {
		return bad("an alphabet has no negation, escapes or brackets")
	}
	for i := 0; i < len(class); i++ {
		first, last := int(class[i]), int(class[i])
		if i+2 < len(class) && class[i+1] == '-' {
			i += 2
			last = int(class[i])
		}
		if first > last {
			return bad("a range of the alphabet is reversed")
		}
		for c := first; c <= last; c++ {
			s.alphabet[c/64] |= 1 << (c % 64)
		}
	}
	low, high, isRange := strings.Cut(lengths, ",")
	if !isRange {
		high = low
	}
	least, err1 := strconv.ParseUint(low, 10, 10)
	most, err2 := strconv.ParseUint(high, 10, 10)
	if err1 != nil || err2 != nil || least == 0 || least > most {
		return bad("lengths must be from 1 to 1023, the smaller first")
	}
	s.min, s.max = int(least), int(most)
	return s, nil
}

// String returns the text that the shape was parsed from.
func (s Shape) String() string { return s.text }

// Match reports whether id, a key without its prefix, has the shape.
func (s Shape) Match(id string) bool {
	if s.text == "" {
		return true
	}
	if len(id) < s.min || len(id) > s.max {
		return false
	}
	uuid := s.text == "uuid"
	for i := range len(id) {
		c := id[i]
		if s.alphabet[c/64]>>(c%64)&1 == 0 || uuid && (c == '-') != (i == 8 || i == 13 || i == 18 || i == 23) {
			return false
		}
	}
	return true
}

// MayBegin reports whether an id with the shape can begin with start.
func (s Shape) MayBegin(start string) bool {
	if s.text == "uuid" {
		const sample = "00000000-0000-0000-0000-000000000000"
		return s.Match(start + sample[min(len(start), len(sample)):])
	}
	s.min = 0
	return s.Match(start)
}
