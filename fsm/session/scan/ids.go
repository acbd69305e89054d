package scan

import "bytes"

// maxNesting is how many formats in a row Scanner.IDs decodes.
const maxNesting = 3

// IDs visits everything in a session value that could be a user id, and returns the work done. path tells the value's format.
// Strings that hold JSON or PHP's format are decoded too, and a Leaf's Steps begin inside such a string. The limits are
// those of Walk, except that a list may have any length. visit must not use the same Scanner.
func (s *Scanner) IDs(path Path, value []byte, visit func(Leaf)) (work int) {
	if len(value) > MaxValueBytes {
		return 1
	}
	for _, stages := range path.alternatives {
		if stages[0].format == formatText { // the whole value is its own user's id
			continue
		}
		decoded, more := s.ids(stages[0].format, value, maxNesting, visit)
		work += more
		if decoded {
			break
		}
	}
	return work
}

func (s *Scanner) ids(f format, value []byte, levels int, visit func(Leaf)) (decoded bool, work int) {
	s.work = 0
	s.made = s.made[:0]
	decoded = s.walkFrom(s.decode(stage{format: f}, value), f, maxWalkMembers, func(l Leaf) {
		work += itemWork + min(len(l.Text), MaxUserBytes)
		if inner, isRecord := formatInside(l.Text); isRecord && levels > 1 && work < MaxValueBytes {
			if s.inner == nil {
				s.inner = new(Scanner)
			}
			_, more := s.inner.ids(inner, l.Text, levels-1, visit)
			work += more
		}
		if len(l.Text) > 0 && len(l.Text) <= MaxUserBytes {
			visit(l)
		}
	})
	s.in = nil
	return decoded, work + s.work
}

// formatInside returns the format of the record that a string seems to hold.
func formatInside(text []byte) (f format, isRecord bool) {
	switch {
	case has(text, 0, '{') || has(text, 0, '['):
		return formatJSON, true
	case has(text, 1, ':') && bytes.ContainsAny(text[:1], "aOC"):
		return formatPHP, true
	case BeginsPHPSession(text):
		return formatPHPSession, true
	}
	return formatText, false
}

// BeginsPHPSession reports whether a text begins with an entry in PHP's session encoding, such as user_id|i:7;
func BeginsPHPSession(text []byte) bool {
	bar := bytes.IndexByte(text[:min(len(text), maxNameBytes)], '|')
	return bar > 0 && (has(text, bar+2, ':') || has(text, bar+2, ';'))
}
