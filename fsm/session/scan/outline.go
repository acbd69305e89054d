package scan

import "strconv"

// itemWork is the Result.Work charged for indexing one item or member.
const itemWork = 8

// outline is a flat index of a serialized value: where each item lies in the input, and which container holds it. A
// back-reference is stored as an item's number and never expanded. Cycles are harmless, because a walk takes only as
// many hops as its path has steps.
type outline struct {
	reader
	work    int
	items   []item
	members []member
	targets []ref // targets of back-references, by number: PHP's slots, pickle's memo, Marshal's objects, Java's handles

	symbols []ref     // Marshal's symbol table
	stack   []ref     // pickle's value stack
	marks   []int     // the height of stack at each open MARK opcode of pickle
	types   []typeDef // the types that a gob stream defines, or the classes of a Java stream
	fields  []field   // the fields of all elements of types
	phpSure uint64    // number of PHP reference slots whose numbering is certain: see phpSerializable

	phpReferred int // offset of the last back-reference in PHP's format, or 0
}

// ref is an index into outline.items. Index 0 is a shared opaque item that never changes.
type ref int32

type itemKind uint8

const (
	opaque    itemKind = iota // true, floats, and any value that cannot be looked into
	null                      // null or false
	str                       // a string, in item.text
	symbol                    // a symbol or byte string; as a map key, it counts only if no str key has the same name
	javaStr                   // a string in Java's modified UTF-8
	positive                  // the integer item.number
	negative                  // the integer -item.number
	container                 // a list, map or object; item.text may be its class name
	javaClass                 // a Java class descriptor; item.number is its index in outline.types
)

// item is one value in an outline. Its kind says which of the other fields are used.
type item struct {
	number uint64
	text   span
	pairs  span  // the input range with the count and the pairs of a Marshal Hash, MessagePack map or PHP array; empty for other items
	last   int32 // index in outline.members of a container's last member; 0 if it has none
	length int32 // number of a container's members that have a list index rather than a key
	kind   itemKind
}

// member links an item into a container. The members of one container form a list, from item.last back through
// previous.
type member struct {
	key, value ref
	index      int32 // the member's list index, or -1 if it has a key
	previous   int32
}

// typeDef is a type that a gob stream defines, or a Java class.
type typeDef struct {
	name      span
	from, to  int   // the range of the type's fields in outline.fields
	id        int64 // gob's type id
	key, elem int64 // gob's type ids of the keys and the elements
	super     ref   // Java's superclass descriptor; 0 if there is none
	flags     byte  // gob's kind of type, such as gobStruct, or Java's class descriptor flags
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
	o.phpReferred = 0
}

// room reports whether MaxItems allows another entry in one of the outline's slices that already has n entries. It adds
// the cost of that entry to the scan's Result.Work.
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

// remember assigns the next back-reference number to r, and returns r.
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

// child returns the member of a container that a step names. Among duplicate keys the last wins, as in each format's
// own decoder. A symbol or an integer key counts only if no string key matches.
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

// within returns the result of a path step into the leaf l, which is not a container: l's own kind if that is malformed
// or absent, and otherwise unfit (not a user id).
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
