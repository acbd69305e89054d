package scan

// Member is an entry of a map, or a property of an object.
type Member struct {
	Name   string
	ID     string // the user id that Find would return for this member, or ""
	Empty  bool   // the member's value is null, false or ""
	Nested bool   // the member's value may have members of its own
}

// Members returns the members of the map or object at a path, in no particular order. It serves only framework
// detection, so the outcome of a log entry never depends on the result.
func (s *Scanner) Members(path Path, value []byte) []Member {
	if len(value) > MaxValueBytes {
		return nil
	}
	for _, stages := range path.alternatives {
		if s.follow(stages, value).kind != unfit {
			continue
		}
		if stages[len(stages)-1].format == formatJSON {
			return s.listJSON(s.jsonReached)
		}
		return s.list(s.reached)
	}
	return nil
}

func newMember(name string, l leaf, nested bool) Member {
	m := Member{Name: name, Empty: l.kind == absent, Nested: nested}
	if len(l.text) <= MaxUserBytes {
		m.ID = string(l.text)
	}
	return m
}

// maxNameBytes is the length of the longest member name that Members returns. Without the limit, a value in which many
// members refer back to one long name would make Members copy that name for each.
const maxNameBytes = 128

func (s *Scanner) list(of ref) (all []Member) {
	for at := s.items[of].last; at != 0; at = s.members[at].previous {
		m := s.members[at]
		name, value := s.bytes(s.items[m.key].text), s.items[m.value]
		if len(name) == 0 || len(name) > maxNameBytes {
			continue
		}
		l := leaf{kind: unfit}
		if len(s.bytes(value.text)) <= MaxUserBytes {
			l = s.leaf(m.value)
		}
		all = append(all, newMember(string(name), l, value.kind == container))
	}
	return all
}

func (s *Scanner) listJSON(start int) (all []Member) {
	b := s.in
	if jsonSkip(b, start, 0) < 0 || b[start] != '{' {
		return nil
	}
	i, more := jsonOpen(b, start, 0)
	for more {
		nameEnd, _ := jsonString(b, i)
		name := string(s.jsonLeaf(b[i:nameEnd]).text)
		from := jsonColon(b, nameEnd)
		to := jsonSkip(b, from, 0)
		if name != "" && len(name) <= maxNameBytes {
			all = append(all, newMember(name, s.jsonLeaf(b[from:to]), b[from] == '{'))
		}
		i, more = jsonComma(b, to, '}')
	}
	return all
}
