package scan

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

const maxShapeAlternatives = 4

// Shape describes the form of session ids, to tell sessions from other keys under the same prefix. The zero Shape
// matches every id. Shapes can be compared with ==.
type Shape struct {
	text  string
	first idForm
	// others is a Shape with the remaining alternatives, or nil. It is an interface because == compares that by value,
	// unlike a pointer, and because an array would enlarge the copy that every Match makes.
	others any
}

// idForm is one alternative of a Shape.
type idForm struct {
	alphabet [4]uint64
	min, max uint16
	uuid     bool
}

// ParseShape compiles "" (any id), or up to four alternatives that are separated by |. Each is "uuid", or one character
// class with a length, written as in a regular expression: [a-z0-9]{32} or [A-Za-z0-9,-]{22,256}. There is no negation
// or escape, and a | inside the brackets belongs to the alphabet.
func ParseShape(text string) (Shape, error) { return Dialect{}.ParseShape(text) }

// ParseShape is the function ParseShape, limited to the forms that the dialect has.
func (d Dialect) ParseShape(text string) (Shape, error) {
	if text == "" {
		return Shape{}, nil
	}
	shape, err := d.parseAlternatives(text, maxShapeAlternatives)
	if err != nil {
		return Shape{}, fmt.Errorf("shape %.100q: %w", text, err)
	}
	return shape, nil
}

var errShapeSyntax = errors.New("expected uuid, [alphabet]{length} or [alphabet]{min,max}")

// parseAlternatives compiles a text that may have at most room alternatives.
func (d Dialect) parseAlternatives(text string, room int) (s Shape, err error) {
	switch {
	case len(text) > maxPathBytes:
		return s, errShapeSyntax
	case room == 0:
		return s, fmt.Errorf("more than %d alternatives", maxShapeAlternatives)
	}
	s.text = text
	end := endOfAlternative(text)
	if d.NoShapeLists {
		end = len(text)
	}
	s.first, err = parseIDForm(text[:end])
	if err == nil && end < len(text) {
		s.others, err = d.parseAlternatives(text[end+1:], room-1)
	}
	return s, err
}

// endOfAlternative returns the offset of the first | outside brackets, or len(text).
func endOfAlternative(text string) int {
	inClass := false
	for i := range len(text) {
		switch c := text[i]; {
		case c == '[' || c == ']':
			inClass = c == '['
		case c == '|' && !inClass:
			return i
		}
	}
	return len(text)
}

func parseIDForm(pattern string) (idForm, error) {
	f := idForm{uuid: pattern == "uuid"}
	if f.uuid {
		pattern = "[0-9a-fA-F-]{36}"
	}
	class, lengths, cut := strings.Cut(pattern, "]{")
	class, opened := strings.CutPrefix(class, "[")
	lengths, closed := strings.CutSuffix(lengths, "}")
	if !cut || !opened || !closed || class == "" {
		return f, errShapeSyntax
	}
	if class[0] == '^' || strings.ContainsAny(class, `\[]`) {
		return f, errors.New("an alphabet has no negation, escapes or brackets")
	}
	for i := 0; i < len(class); i++ {
		first, last := int(class[i]), int(class[i])
		if i+2 < len(class) && class[i+1] == '-' {
			i += 2
			last = int(class[i])
		}
		if first > last {
			return f, errors.New("a range of the alphabet is reversed")
		}
		for c := first; c <= last; c++ {
			f.alphabet[c/64] |= 1 << (c % 64)
		}
	}
	low, high, isRange := strings.Cut(lengths, ",")
	if !isRange {
		high = low
	}
	least, err1 := strconv.ParseUint(low, 10, 10)
	most, err2 := strconv.ParseUint(high, 10, 10)
	if err1 != nil || err2 != nil || least == 0 || least > most {
		return f, errors.New("lengths must be from 1 to 1023, the smaller first")
	}
	f.min, f.max = uint16(least), uint16(most)
	return f, nil
}

// String returns the text that the shape was parsed from.
func (s Shape) String() string { return s.text }

// HasAlternatives reports whether the shape has more than one alternative.
func (s Shape) HasAlternatives() bool { return s.others != nil }

// Match reports whether id, a key without its prefix, has the shape.
func (s Shape) Match(id string) bool {
	if s.text == "" || len(id) >= int(s.first.min) && s.first.mayBegin(id) {
		return true
	}
	return s.others != nil && s.others.(Shape).Match(id)
}

// MayBegin reports whether an id with the shape can begin with start.
func (s Shape) MayBegin(start string) bool {
	return s.text == "" || s.first.mayBegin(start) || s.others != nil && s.others.(Shape).MayBegin(start)
}

func (f *idForm) mayBegin(start string) bool {
	if len(start) > int(f.max) {
		return false
	}
	uuid := f.uuid
	for i := range len(start) {
		c := start[i]
		if f.alphabet[c/64]>>(c%64)&1 == 0 || uuid && (c == '-') != (i == 8 || i == 13 || i == 18 || i == 23) {
			return false
		}
	}
	return true
}
