package scan

import "strconv"

// itemWork is the charge for an item or a member.
const itemWork = 8

// outline is a flat index of the input: where each value lies, and which container holds it. A
// back-reference is an item's number, so it is never expanded, and cycles are harmless: a walk
// takes only as many hops as its path has steps.
type outline struct {
	reader
	work    int
	items   []item
	members []member
	targets []ref // what back-references count: slots, memo, objects or handles

	symbols []ref     // Marshal
	stack   []ref     // pickle
	marks   []int     // pickle
	types   []typeDef // gob and Java
	fields  []field   // gob and Java
	phpSure uint64    // PHP: the number of slots whose numbering is certain
}

// ref is an index of items. 0 is an opaque item that never changes.
type ref int32

type itemKind uint8

const (
	opaque    itemKind = iota // true, floats, and whatever cannot be looked into
	null                      // also false
	str                       // text
	symbol                    // text that, as a key, yields to a string of the same name
	javaStr                   // text in modified UTF-8
	positive                  // number
	negative                  // -number
	container                 // list, map or object; text may be its class
	javaClass                 // number indexes types
)

type item struct {
	number uint64
	text   span
	pairs  span  // of a Hash of Marshal: its count and its pairs
	last   int32 // the last member; 0 if there is none
	length int32 // how many members have an index
	kind   itemKind
}

type member struct {
	key, value ref
	index      int32 // -1 if it has a key
	previous   int32
}

// typeDef is a gob type or a Java class.
type typeDef struct {
	name      span
	from, to  int   // of fields
	id        int64 // gob
	key, elem int64 // gob
	super     ref   // Java
	flags     byte  // gob's kind of type, or Java's flags
}

type field struct {
	name ref
	typ  int64
}

func (o *outline) reset(in []byte) {
	o.reader = reader{in: in}
	o.work += len(in)
	o.items, o.members = append(o.items[:0], item{}), append(o.members[:0], member{})
	o.targets, o.symbols, o.stack, o.marks = o.targets[:0], o.symbols[:0], o.stack[:0], o.marks[:0]
	o.types, o.fields, o.phpSure = o.types[:0], o.fields[:0], MaxItems
}

// room charges for one more entry in a table of n, and reports whether it may be added.
func (o *outline) room(n int) bool {
	o.work += itemWork
	return o.require(n < MaxItems)
}

func (o *outline) add(it item) ref {
	if !o.room(len(o.items)) {
		return 0
	}
	o.items = append(o.items, it)
	return ref(len(o.items) - 1)
}

func (o *outline) addKind(kind itemKind) ref { return o.add(item{kind: kind}) }

func (o *outline) addText(kind itemKind, text span) ref { return o.add(item{kind: kind, text: text}) }

func (o *outline) addUint(n uint64) ref { return o.add(item{kind: positive, number: n}) }

func (o *outline) addInt(n int64) ref {
	if n < 0 {
		return o.add(item{kind: negative, number: -uint64(n)})
	}
	return o.addUint(uint64(n))
}

func (o *outline) addBool(b bool) ref {
	if b {
		return 0
	}
	return o.addKind(null)
}

func (o *outline) link(to ref, m member) {
	if o.require(o.items[to].kind == container) && o.room(len(o.members)) {
		m.previous, o.items[to].last = o.items[to].last, int32(len(o.members))
		o.members = append(o.members, m)
	}
}

func (o *outline) put(to, key, value ref) { o.link(to, member{key: key, value: value, index: -1}) }

func (o *outline) push(to, value ref) {
	o.link(to, member{value: value, index: o.items[to].length})
	if !o.bad {
		o.items[to].length++
	}
}

// remember makes r the target of the next back-reference number.
func (o *outline) remember(r ref) ref {
	if o.room(len(o.targets)) {
		o.targets = append(o.targets, r)
	}
	return r
}

func (o *outline) recall(table []ref, n uint64) ref {
	if !o.require(n < uint64(len(table))) {
		return 0
	}
	return table[n]
}

// child returns the member that a step names. Of equal keys the last wins, as in the decoder of
// each format; a symbol or an integer counts only if no string matches.
func (s *Scanner) child(of ref, step *step) (value ref, ok bool) {
	for at := s.items[of].last; at != 0; at = s.members[at].previous {
		s.work++
		m := s.members[at]
		switch key := s.items[m.key]; {
		case m.index >= 0:
			if int(m.index) == step.index {
				return m.value, true
			}
		case key.kind == str || key.kind == javaStr:
			if step.matches(s.bytes(key.text)) {
				return m.value, true
			}
		case ok:
		case key.kind == symbol && step.matches(s.bytes(key.text)),
			key.kind == positive && step.index >= 0 && key.number == uint64(step.index):
			value, ok = m.value, true
		}
	}
	return value, ok
}

func (s *Scanner) named(of ref, name string) (ref, bool) {
	return s.child(of, &step{name: name, index: -1})
}

func (s *Scanner) walk(at ref, steps []step) leaf {
	for i := range steps {
		if s.items[at].kind != container {
			return within(s.leaf(at))
		}
		s.parent = at
		var ok bool
		at, ok = s.child(at, &steps[i])
		if !ok {
			return leaf{kind: absent}
		}
	}
	s.reached = at
	return s.leaf(at)
}

// within returns the result of a step into something that is no container.
func within(l leaf) leaf { return leaf{kind: min(l.kind, unfit)} }

func (s *Scanner) leaf(at ref) leaf {
	from := len(s.made)
	switch it := s.items[at]; it.kind {
	case null:
		return leaf{kind: absent}
	case str, symbol:
		return textLeaf(s.bytes(it.text))
	case javaStr:
		s.made = appendJavaString(s.made, s.bytes(it.text))
	case negative:
		s.made = strconv.AppendUint(append(s.made, '-'), it.number, 10)
	case positive:
		s.made = strconv.AppendUint(s.made, it.number, 10)
	default:
		return leaf{kind: unfit}
	}
	return textLeaf(s.made[from:])
}
