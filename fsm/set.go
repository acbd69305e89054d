package fsm

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	"holdfast/fsm/internal/container"
)

// set is the value of a Redis set. It has one of three forms, determined only by its members:
//
//   - up to maxInts integers, in ascending order
//   - up to maxPacked short members, packed, in the order of their hashes
//   - a tree, in the order of the members' hashes
//
// Neither the form nor the order depends on the set's history, so both are the same on a node that was restored from a
// snapshot.
type set struct {
	form   setForm
	ints   container.Intset
	packed container.Packed
	tree   *container.Tree[member]

	n       int
	notInts int // number of members that are not integers
	long    int // number of members that are longer than maxPackedBytes
	bytes   int // memory of the members' strings, rounded up to Go's size classes
}

type setForm uint8

const (
	intsForm setForm = iota
	packedForm
	treeForm
)

// maxInts is the largest number of members in intsForm (Redis: set-max-intset-entries).
const maxInts = 512

// The limits of packed sets and sorted sets: the number of members, and the bytes of one member (Redis:
// zset-max-listpack-entries and -value). maxPackedBytes also limits the names and values of a packed hash.
const (
	maxPacked      = 128
	maxPackedBytes = 64
)

// member is a member of a set with its 64-bit hash. Members are ordered by hash, and then by their bytes.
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

// bestForm returns the most compact form that can hold the set's members.
func (s *set) bestForm() setForm {
	switch {
	case s.notInts == 0 && s.n <= maxInts:
		return intsForm
	case s.long == 0 && s.n <= maxPacked:
		return packedForm
	}
	return treeForm
}

// count updates the set's counters, which determine its form. The last parameter is 1 if the member m is added, and -1
// if it is removed.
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

// changeForm converts the set to the form that bestForm returns, unless it already has that form.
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
	if s.form == treeForm && form == packedForm {
		// The tree yields the members in the packed form's order, so append them. set.insert would hash all earlier
		// members again to find each position.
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
	_, ok := s.tree.Get(newMember(m)) // hash collision: search again by hash and bytes
	return ok
}

// findHash returns any member with the given hash from a set in tree form, or nil if there is none.
func (s *set) findHash(hash uint64) (found *member) {
	for search := s.search(hash); search.node != nil; {
		found = search.step()
	}
	return found
}

// memberSearch is the state of a search for a hash in a set's tree, which advances one tree node at a time. Hashes are
// distributed evenly, so it uses interpolation search within a node; a binary search would incur a cache miss at each
// step.
type memberSearch struct {
	hash      uint64
	node      *container.Node[member] // tree node to search next; nil when the search has finished
	low, high uint64                  // bounds of the hashes that the next tree node to search can hold
}

func (s *set) search(hash uint64) memberSearch {
	return memberSearch{hash: hash, node: s.tree.Root(), high: math.MaxUint64}
}

// guess interpolates the index of the wanted hash among the current node's items, from 0 to the number of items.
func (s *memberSearch) guess() int {
	return int((s.hash - s.low) / ((s.high-s.low)/uint64(len(s.node.Items())+1) + 1))
}

// step searches the current node, and returns the member with the wanted hash if the node has it. Otherwise it returns
// nil and descends to the child that may hold the hash, or finishes the search at a leaf.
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

// insert stores a new member in the set's current form, which must be able to hold it. It does not update the counters.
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

// each calls visit for every member, until visit returns false. The member's bytes are valid only during that call.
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
