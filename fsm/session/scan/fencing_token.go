package scan

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"iter"
	"slices"
)

// MarkName is the name of the entry that holds a session's fencing token (the manual's "mark"). The store adds this
// entry beside the application's own, and frameworks save it back unchanged. Its value is a number in 16 hexadecimal
// digits, so a later token can overwrite it in place. The name has no leading underscore, because koa-session drops
// such entries.
const MarkName = "holdfast_mark"

const fencingTokenDigits = 16

// Mark is the result of reading the fencing token in a session value: see MarkName.
type Mark struct {
	Readable bool   // the value can be decoded in one of the path's formats
	Number   uint64 // the fencing token; 0 if the value has none
	Alone    bool   // the map of the application's entries would be empty without the token
	Work     int    // the effort of the scan, as in Result.Work
}

// root locates the map in which a framework keeps the application's entries, and in which the fencing token is stored.
type root struct {
	tokenPath     []stage // the path to the entry MarkName
	permanentPath []stage // the path to the entry _permanent, which Flask leaves in a session that it considers empty
}

// withRootOf appends the root of one alternative of a path to roots, unless the alternative has none or roots already
// contains it. With @data, the root is the map that the first envelope steps lead to. Otherwise it is the container in
// which the alternative takes its first step, after any stages that only decode. For the Go framework scs it is one
// level deeper, because scs wraps its map in a struct.
func withRootOf(stages []stage, envelope int, roots []root) []root {
	first := slices.IndexFunc(stages, func(s stage) bool { return len(s.steps) > 0 })
	var wrapper []step
	switch {
	case envelope != noEnvelope:
		first, wrapper = 0, stages[0].steps[:envelope]
	case first < 0 || hasJWT(stages[:first+1]): // a JWT is signed, so it cannot take a token
		return roots
	case stages[first].format == formatGob && stages[first].steps[0].name == gobValues && len(stages[first].steps) > 1:
		wrapper = stages[first].steps[:1]
	}
	added := rootAt(stages[:first], stages[first].format, wrapper)
	if slices.ContainsFunc(roots, added.is) {
		return roots
	}
	return append(roots, added)
}

// rootAt returns the root that some steps lead to in a format, after the stages that yield the text in that format.
func rootAt(before []stage, f format, steps []step) root {
	to := func(name string) []stage {
		return slices.Concat(before, []stage{{f, slices.Concat(steps, []step{{name: name, index: -1}})}})
	}
	return root{to(MarkName), to("_permanent")}
}

func (r root) is(other root) bool {
	same := func(a, b stage) bool { return a.format == b.format && slices.Equal(a.steps, b.steps) }
	return slices.EqualFunc(r.tokenPath, other.tokenPath, same)
}

// MarksAs reports whether two paths put the fencing token in the same place.
func (p Path) MarksAs(other Path) bool { return slices.EqualFunc(p.roots, other.roots, root.is) }

// MayHaveMark reports whether a value in the path's format could have a fencing token. It decodes nothing.
func (p Path) MayHaveMark(value []byte) bool {
	mayBeCompressed := func(r root) bool { return r.tokenPath[0].format == formatRails }
	return bytes.Contains(value, []byte(MarkName)) || slices.ContainsFunc(p.roots, mayBeCompressed)
}

// MarkText returns a fencing token as a value has it.
func MarkText(number uint64) (text [fencingTokenDigits]byte) {
	var raw [fencingTokenDigits / 2]byte
	binary.BigEndian.PutUint64(raw[:], number)
	hex.Encode(text[:], raw[:])
	return text
}

// Mark reads the fencing token in a session value. path is the path to the user, which tells the value's format.
func (s *Scanner) Mark(path Path, value []byte) Mark {
	r, l := s.findFencingToken(path, value)
	mark := Mark{Readable: l.kind != malformed, Number: parseFencingToken(l.text)}
	if mark.Number != 0 {
		entries := s.siblings(r.tokenPath[len(r.tokenPath)-1].format)
		mark.Alone = entries == 1 || entries == 2 && s.follow(r.permanentPath, value).kind != absent
	}
	mark.Work = s.work
	s.in = nil
	return mark
}

// findFencingToken looks up the entry MarkName in the first of the path's roots under which the value can be decoded.
// That root applies even if the value lacks its map, so the token's place depends only on the value's format.
func (s *Scanner) findFencingToken(path Path, value []byte) (root, leaf) {
	s.work = 1
	if len(value) > MaxValueBytes {
		return root{}, leaf{}
	}
	for _, r := range path.roots {
		if l := s.follow(r.tokenPath, value); l.kind != malformed {
			return r, l
		}
	}
	return root{}, leaf{}
}

func parseFencingToken(text []byte) uint64 {
	var number [fencingTokenDigits / 2]byte
	if len(text) != fencingTokenDigits {
		return 0
	}
	if _, err := hex.Decode(number[:], text); err != nil {
		return 0
	}
	return binary.BigEndian.Uint64(number[:])
}

// siblings returns the number of members of the container in which the last step of the most recent scan has searched.
// Except in JSON, it stops counting at 3.
func (s *Scanner) siblings(f format) (n int) {
	if f == formatJSON {
		return s.jsonMembers
	}
	for at := s.items[s.parent].last; at != 0 && n < 3; at = s.members[at].previous {
		n++
	}
	return n
}

// WithMark returns a copy of a session value with its fencing token set to number, which must not be 0, and the work
// done. The copy is nil if the value cannot take a token: its root is missing or not a map, it is compressed or in
// Java's format, or the application has its own entry named MarkName.
func (s *Scanner) WithMark(path Path, value []byte, number uint64) (marked []byte, work int) {
	digits := MarkText(number)
	text := digits[:]
	r, l := s.findFencingToken(path, value)
	switch {
	case l.kind == absent:
		marked = s.insertFencingToken(r.tokenPath, value, text)
	case parseFencingToken(l.text) != 0:
		marked = overwritten(value, l.text, text)
	}
	work = s.work + len(marked)
	check := s.Mark(path, marked) // verify that the token reads back, whatever the encoders have assumed
	if check.Number != number {
		marked = nil
	}
	return marked, work + check.Work
}

// overwritten returns a copy of value with text in place of the subslice old. It returns nil if old does not point into
// value, because it was unescaped or inflated.
func overwritten(value, old, text []byte) []byte {
	for at := 0; ; at++ {
		next := bytes.Index(value[at:], old)
		if next < 0 {
			return nil
		}
		at += next
		if &value[at] == &old[0] {
			return slices.Concat(value[:at], text, value[at+len(old):])
		}
	}
}

// SearchMarks iterates over the fencing tokens that follow MarkName anywhere in a value, which need not be well-formed.
func SearchMarks(value []byte) iter.Seq[uint64] {
	const maxGap = 16 // the bytes that any format puts between a name and its text
	return func(yield func(uint64) bool) {
		for _, rest, found := bytes.Cut(value, []byte(MarkName)); found; _, rest, found = bytes.Cut(rest, []byte(MarkName)) {
			var number uint64
			for gap := 0; number == 0 && gap <= maxGap && gap+fencingTokenDigits <= len(rest); gap++ {
				number = parseFencingToken(rest[gap : gap+fencingTokenDigits])
			}
			if number != 0 && !yield(number) {
				return
			}
		}
	}
}
