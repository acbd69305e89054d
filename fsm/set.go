package fsm

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	"holdfast/fsm/internal/container"
)

// set is a set of strings. Its members decide which of three forms it has:
//
//   - up to maxInts integers, in ascending order
//   - few short members, packed, in the order of their hashes
//   - a tree, in the order of their hashes
//
// So the form and the order do not depend on the history of the set.
type set struct {
	form   setForm
	ints   container.Intset
	packed container.Packed
	tree   *container.Tree[member]

	n       int
	notInts int // number of members that are not integers
	long    int // number of members that are longer than maxPackedBytes
	bytes   int // of the members, as Go allocates them
}

type setForm uint8

const (
	intsForm setForm = iota
	packedForm
	treeForm
)

// maxInts is the largest number of members in intsForm (Redis: set-max-intset-entries).
const maxInts = 512

// The limits of packed sets and sorted sets (Redis: zset-max-listpack-entries and -value).
const (
	maxPacked      = 128
	maxPackedBytes = 64
)

// member is a string with its hash. It is ordered by the hash.
type member struct {
	hash uint64
	s    string
}

func newMember[T string | []byte](s T) member { return member{hashOf([]byte(s)), string(s)} }

func (a member) Compare(b member) int {
	if c := cmp.Compare(a.hash, b.hash); c != 0 {
		return c
	}
	return strings.Compare(a.s, b.s)
}

func newSet() *set { return &set{} }

func (s *set) kind() string { return "set" }

func (s *set) clone() value {
	c := *s
	c.ints, c.packed = s.ints.Clone(), s.packed.Clone()
	if s.tree != nil {
		c.tree = s.tree.Clone()
	}
	return &c
}

func (s *set) shape() shape { return shape{s.form, s.n} }

// bestForm returns the form that the members decide.
func (s *set) bestForm() setForm {
	switch {
	case s.notInts == 0 && s.n <= maxInts:
		return intsForm
	case s.long == 0 && s.n <= maxPacked:
		return packedForm
	}
	return treeForm
}

// count updates the numbers that decide the form.
func (s *set) count(m []byte, by int) {
	s.n += by
	s.bytes += by * sizeClass(len(m))
	if !isInt(m) {
		s.notInts += by
	}
	if len(m) > maxPackedBytes {
		s.long += by
	}
}

// changeForm changes the form to the one that the members decide.
func (s *set) changeForm() {
	form := s.bestForm()
	if form == s.form {
		return
	}
	to := set{form: form, n: s.n, notInts: s.notInts, long: s.long, bytes: s.bytes}
	if form == treeForm {
		to.tree = container.NewTree[member]()
	}
	insert := to.insert
	if s.form == treeForm && form == packedForm { // the order is the same, and searching would hash all earlier members for each
		insert = func(m []byte) { to.packed.Splice(len(to.packed.Bytes()), 0, m) }
	}
	s.each(func(m []byte) bool {
		insert(m)
		return true
	})
	*s = to
}

// has reports whether m is a member.
func (s *set) has(m []byte) bool {
	switch s.form {
	case intsForm:
		n, ok := ParseInt(m)
		if ok {
			_, ok = s.ints.Find(n)
		}
		return ok
	case packedForm:
		_, ok := s.packed.Find(m, 1)
		return ok
	}
	found := s.findHash(hashOf(m))
	if found == nil || found.s == string(m) {
		return found != nil
	}
	_, ok := s.tree.Get(newMember(m)) // another member has the same hash
	return ok
}

// findHash returns a member of the tree that has a hash, or nil.
func (s *set) findHash(hash uint64) (found *member) {
	for search := s.search(hash); search.node != nil; {
		found = search.step()
	}
	return found
}

// memberSearch looks for a hash in the tree of a set. Hashes are spread evenly, so it begins in each node where
// the hash should be (interpolation search). A binary search waits for memory at each of its steps.
type memberSearch struct {
	hash      uint64
	node      *container.Node[member] // nil when the search has ended
	low, high uint64                  // the hashes in node are between these
}

func (s *set) search(hash uint64) memberSearch {
	return memberSearch{hash: hash, node: s.tree.Root(), high: math.MaxUint64}
}

// guess returns where the hash should be among the items of the node: from 0 to their number.
func (s *memberSearch) guess() int {
	return int((s.hash - s.low) / ((s.high-s.low)/uint64(len(s.node.Items())+1) + 1))
}

// step returns the member if the node has it. Otherwise the search goes on at a child, if there is one.
func (s *memberSearch) step() *member {
	items, children := s.node.Items(), s.node.Children()
	i := s.guess()
	for i > 0 && items[i-1].hash >= s.hash {
		i--
	}
	for i < len(items) && items[i].hash < s.hash {
		i++
	}
	s.node = nil
	if i > 0 {
		s.low = items[i-1].hash
	}
	if i < len(items) {
		s.high = items[i].hash
		if s.high == s.hash {
			return &items[i]
		}
	}
	if children != nil {
		s.node = children[i]
	}
	return nil
}

// add adds m and reports whether it is new.
func (s *set) add(m []byte) bool {
	if s.has(m) {
		return false
	}
	s.count(m, 1)
	s.changeForm()
	s.insert(m)
	return true
}

// insert adds a new member that the present form can hold.
func (s *set) insert(m []byte) {
	switch s.form {
	case intsForm:
		n, _ := ParseInt(m)
		s.ints.Add(n)
	case packedForm:
		s.packed.Splice(s.insertOffset(newMember(m)), 0, m)
	default:
		s.tree.Set(newMember(m))
	}
}

// insertOffset returns the offset in the packed form at which a new member belongs.
func (s *set) insertOffset(m member) (offset int) {
	for offset < len(s.packed.Bytes()) {
		element, next := s.packed.At(offset)
		if hash := hashOf(element); hash > m.hash || hash == m.hash && string(element) > m.s {
			break
		}
		offset = next
	}
	return offset
}

// remove removes m and reports whether it was a member.
func (s *set) remove(m []byte) bool {
	if !s.has(m) {
		return false
	}
	switch s.form {
	case intsForm:
		n, _ := ParseInt(m)
		s.ints.Remove(n)
	case packedForm:
		offset, _ := s.packed.Find(m, 1)
		s.packed.Splice(offset, 1)
	default:
		s.tree.Delete(newMember(m))
	}
	s.count(m, -1)
	s.changeForm()
	return true
}

// at returns the i-th member.
func (s *set) at(i int) []byte {
	switch s.form {
	case intsForm:
		return strconv.AppendInt(nil, s.ints.At(i), 10)
	case packedForm:
		element, _ := s.packed.At(s.packed.Skip(0, i))
		return append([]byte(nil), element...)
	}
	return []byte(s.tree.At(i).s)
}

// each visits the members until visit returns false. They are valid during the visit.
func (s *set) each(visit func(m []byte) bool) {
	switch s.form {
	case intsForm:
		var buf [20]byte
		for i := range s.ints.Len() {
			if !visit(strconv.AppendInt(buf[:0], s.ints.At(i), 10)) {
				return
			}
		}
	case packedForm:
		for offset := 0; offset < len(s.packed.Bytes()); {
			element, next := s.packed.At(offset)
			if !visit(element) {
				return
			}
			offset = next
		}
	default:
		for m := range s.tree.From(0) {
			if !visit([]byte(m.s)) {
				return
			}
		}
	}
}

func (a member) hashOf() uint64 { return a.hash }
