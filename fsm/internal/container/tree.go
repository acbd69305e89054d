package container

import (
	"iter"
	"slices"
)

// Tree is an ordered set, a counted B-tree. It finds items, the rank of an item and the item
// with a rank in logarithmic time (Bayer and McCreight, "Organization and Maintenance of Large
// Ordered Indexes", 1972; counts as in the order-statistic trees of Cormen et al., chapter
// 14).
//
// A clone takes constant time and shares the nodes. A tree copies a node of another owner
// before changing it.
type Tree[T Ordered[T]] struct {
	root  *Node[T] // the top node; nil if the tree is empty
	owner *Owner   // owner of the nodes that the tree may change in place; never nil
}

// Sorted is an interface for *Tree. Fields that are reachable from fsm's exported types use it, so that importers of
// fsm need not compile Tree's methods again: see the package comment.
type Sorted[T any] interface {
	Len() int
	Get(key T) (item T, ok bool)
	Set(item T) (old T, replaced bool)
	Delete(key T) (item T, ok bool)
	At(rank int) T
	Rank(key T) int
	From(rank int) iter.Seq[T]
}

// Ordered is the constraint for the items of a Tree. Compare must be a total order, and items that compare as 0 count
// as the same item.
type Ordered[T any] interface{ Compare(T) int }

// Node is a node of a Tree. It is exported so that a caller that can estimate an item's position, as with evenly
// distributed hashes, can search the nodes itself.
type Node[T any] struct {
	owner    *Owner     // only a tree with this owner may change the node in place
	items    []T        // in ascending order; 1 to maxItems items, except during a change
	children []*Node[T] // nil in a leaf; otherwise there are len(items)+1 children
	count    int        // number of items in this node and all its descendants
}

// Items returns the items of the node in order. The caller must not change them.
func (n *Node[T]) Items() []T { return n.items }

// Children returns nil for a leaf. Otherwise child i has the items between Items()[i-1] and Items()[i].
func (n *Node[T]) Children() []*Node[T] { return n.children }

const (
	maxItems = 64
	// minItems is the size below which a node is merged with a neighbor. It is less than half of maxItems, so that
	// alternating Set and Delete calls do not split and merge a node each time.
	minItems = maxItems / 4
)

// NewTree returns an empty tree.
func NewTree[T Ordered[T]]() *Tree[T] { return &Tree[T]{owner: new(Owner)} }

// Clone returns an equal tree in constant time. The two share their nodes, so the original must never be changed again.
func (t *Tree[T]) Clone() *Tree[T] { return &Tree[T]{root: t.root, owner: new(Owner)} }

// Owner returns the token that marks the nodes which this tree may change in place. While changes are being recorded
// for a rollback, a change may give the tree a new owner: see Owner.Plan.
func (t *Tree[T]) Owner() *Owner { return t.owner }

// Root returns the top node, or nil if the tree is empty. It is valid until the tree changes.
func (t *Tree[T]) Root() *Node[T] { return t.root }

// Len returns the number of items.
func (t *Tree[T]) Len() int {
	if t.root == nil {
		return 0
	}
	return t.root.count
}

// find returns the index of item in the node, or the index where it belongs.
func (n *Node[T]) find(item T, compare func(a, b T) int) (int, bool) {
	return slices.BinarySearchFunc(n.items, item, compare)
}

func compare[T Ordered[T]](a, b T) int { return a.Compare(b) }

// Get returns the item that equals key.
func (t *Tree[T]) Get(key T) (item T, ok bool) {
	for n := t.root; n != nil; {
		i, found := n.find(key, compare[T])
		if found {
			return n.items[i], true
		}
		if n.children == nil {
			break
		}
		n = n.children[i]
	}
	return item, false
}

// own returns n for modification: n itself if the tree owns it, and otherwise a copy.
func (t *Tree[T]) own(n *Node[T]) *Node[T] {
	if n.owner == t.owner {
		return n
	}
	return &Node[T]{owner: t.owner, items: slices.Clone(n.items), children: slices.Clone(n.children), count: n.count}
}

// recordsInverse must be called before each change of the tree, and reports whether the caller must record how to undo
// that change. After many changes it instead saves the whole tree for the rollback, and continues copy-on-write under a
// new owner: see Owner.Plan.
func (t *Tree[T]) recordsInverse() bool {
	inverse, fork := t.owner.Plan(1)
	if fork {
		was := *t
		t.owner.Record(func() { *t = was })
		t.owner = new(Owner)
	}
	return inverse
}

// Set adds an item, or replaces the one that equals it.
func (t *Tree[T]) Set(item T) (old T, replaced bool) {
	inverse := t.recordsInverse()
	old, replaced = t.insert(item)
	switch was := old; {
	case inverse && replaced:
		t.owner.Record(func() { t.insert(was) })
	case inverse:
		t.owner.Record(func() { t.Delete(item) })
	}
	return old, replaced
}

func (t *Tree[T]) insert(item T) (old T, replaced bool) {
	if t.root == nil {
		t.root = &Node[T]{owner: t.owner, items: []T{item}, count: 1}
		return old, false
	}
	t.root = t.own(t.root)
	old, replaced = t.setIn(t.root, item)
	if len(t.root.items) > maxItems {
		root := &Node[T]{owner: t.owner, children: []*Node[T]{t.root}, count: t.root.count}
		t.split(root, 0)
		t.root = root
	}
	return old, replaced
}

func (t *Tree[T]) setIn(n *Node[T], item T) (old T, replaced bool) {
	i, found := n.find(item, compare[T])
	switch {
	case found:
		old, n.items[i] = n.items[i], item
		return old, true
	case n.children == nil:
		n.items = slices.Insert(Reserve(n.items, 1), i, item)
	default:
		n.children[i] = t.own(n.children[i])
		old, replaced = t.setIn(n.children[i], item)
		if replaced {
			return old, true
		}
		if len(n.children[i].items) > maxItems {
			t.split(n, i)
		}
	}
	n.count++
	return old, false
}

// split splits the i-th child of n, which is too full. The last child of a node is split near
// its end, so that items that arrive in order leave nearly full nodes behind.
func (t *Tree[T]) split(n *Node[T], i int) {
	middle := len(n.children[i].items) / 2
	if i == len(n.children)-1 {
		middle = len(n.children[i].items) - minItems
	}
	t.cut(n, i, middle)
}

// cut splits the i-th child of n in two. The child's item with the index given by the last parameter becomes the
// separator, and moves up into n. The tree must own the child.
func (t *Tree[T]) cut(n *Node[T], i, at int) {
	child := n.children[i]
	item := child.items[at]
	right := &Node[T]{owner: t.owner, items: slices.Clone(child.items[at+1:])}
	child.items = slices.Clone(child.items[:at])
	if child.children != nil {
		right.children = slices.Clone(child.children[at+1:])
		child.children = slices.Clone(child.children[:at+1])
	}
	child.recount()
	right.recount()
	n.items = slices.Insert(n.items, i, item)
	n.children = slices.Insert(n.children, i+1, right)
}

func (n *Node[T]) recount() {
	n.count = len(n.items)
	for _, child := range n.children {
		n.count += child.count
	}
}

// Delete deletes the item that equals key and returns it.
func (t *Tree[T]) Delete(key T) (item T, ok bool) {
	if _, there := t.Get(key); !there {
		return item, false
	}
	inverse := t.recordsInverse()
	t.root = t.own(t.root)
	item = t.deleteIn(t.root, key)
	t.shrink()
	if was := item; inverse {
		t.owner.Record(func() { t.insert(was) })
	}
	return item, true
}

// shrink removes the root if it has no items left, which makes the tree one level shorter or empty.
func (t *Tree[T]) shrink() {
	if len(t.root.items) > 0 {
		return
	}
	if t.root.children == nil {
		t.root = nil
	} else {
		t.root = t.root.children[0]
	}
}

// deleteIn deletes key from the subtree at n, and returns the deleted item. The key must exist, and the tree must own
// n.
func (t *Tree[T]) deleteIn(n *Node[T], key T) (item T) {
	i, found := n.find(key, compare[T])
	n.count--
	if n.children == nil {
		item = n.items[i]
		n.items = Fit(slices.Delete(n.items, i, i+1))
		return item
	}
	n.children[i] = t.own(n.children[i])
	if found { // replace the item in this inner node with its predecessor
		item = n.items[i]
		n.items[i] = t.deleteLast(n.children[i])
	} else {
		item = t.deleteIn(n.children[i], key)
	}
	t.balance(n, i)
	return item
}

func (t *Tree[T]) deleteLast(n *Node[T]) (item T) {
	n.count--
	last := len(n.items) - 1
	if n.children == nil {
		item = n.items[last]
		n.items = Fit(slices.Delete(n.items, last, last+1))
		return item
	}
	n.children[last+1] = t.own(n.children[last+1])
	item = t.deleteLast(n.children[last+1])
	t.balance(n, last+1)
	return item
}

// balance merges the i-th child of n with its neighbour if the child is too small. If the
// result is too large, it is split again.
func (t *Tree[T]) balance(n *Node[T], i int) {
	if len(n.children[i].items) >= minItems {
		return
	}
	if i > 0 {
		i--
	}
	left, right := t.own(n.children[i]), n.children[i+1]
	left.items = slices.Concat(left.items, n.items[i:i+1], right.items)
	if left.children != nil {
		left.children = slices.Concat(left.children, right.children)
	}
	left.recount()
	n.children[i] = left
	n.items = FitLong(slices.Delete(n.items, i, i+1))
	n.children = FitLong(slices.Delete(n.children, i+1, i+2))
	if len(left.items) > maxItems/2+minItems {
		t.cut(n, i, len(left.items)/2)
	}
}

// At returns the item with a rank from 0 to Len-1.
func (t *Tree[T]) At(rank int) T {
	n := t.root
descend:
	for n.children != nil {
		for i, child := range n.children {
			if rank < child.count {
				n = child
				continue descend
			}
			rank -= child.count
			if rank == 0 && i < len(n.items) {
				return n.items[i]
			}
			rank--
		}
		panic("container: rank beyond the tree")
	}
	return n.items[rank]
}

// Rank returns the number of items before key.
func (t *Tree[T]) Rank(key T) int {
	return t.Search(func(item T) bool { return item.Compare(key) < 0 })
}

// Search returns the number of items that satisfy the predicate, by binary search. Those items must form a prefix of
// the tree's order.
func (t *Tree[T]) Search(before func(T) bool) (rank int) {
	for n := t.root; n != nil; {
		low, high := 0, len(n.items)
		for low < high {
			if middle := int(uint(low+high) >> 1); before(n.items[middle]) {
				low = middle + 1
			} else {
				high = middle
			}
		}
		if n.children == nil {
			return rank + low
		}
		for _, child := range n.children[:low] {
			rank += child.count + 1
		}
		n = n.children[low]
	}
	return rank
}

// From visits the items in order, starting at a rank. The tree must not change during the
// visit.
func (t *Tree[T]) From(rank int) iter.Seq[T] {
	return func(yield func(T) bool) {
		if t.root != nil {
			t.root.visit(max(rank, 0), yield)
		}
	}
}

// visit calls yield for the subtree's items in order, after skipping the given number of items. It returns false if
// yield has stopped the iteration.
func (n *Node[T]) visit(skip int, yield func(T) bool) bool {
	if n.children == nil {
		for _, item := range n.items[min(skip, len(n.items)):] {
			if !yield(item) {
				return false
			}
		}
		return true
	}
	for i, child := range n.children {
		if skip >= child.count {
			skip -= child.count
		} else {
			if !child.visit(skip, yield) {
				return false
			}
			skip = 0
		}
		if i == len(n.items) {
			break
		}
		if skip > 0 {
			skip--
		} else if !yield(n.items[i]) {
			return false
		}
	}
	return true
}

// Backward visits the items from a rank back to the first.
func (t *Tree[T]) Backward(rank int) iter.Seq[T] {
	return func(yield func(T) bool) {
		if t.root != nil {
			t.root.visitBackward(max(t.root.count-1-rank, 0), yield)
		}
	}
}

func (n *Node[T]) visitBackward(skip int, yield func(T) bool) bool {
	if n.children == nil {
		for i := len(n.items) - 1 - skip; i >= 0; i-- {
			if !yield(n.items[i]) {
				return false
			}
		}
		return true
	}
	for i := len(n.children) - 1; i >= 0; i-- {
		child := n.children[i]
		if skip >= child.count {
			skip -= child.count
		} else {
			if !child.visitBackward(skip, yield) {
				return false
			}
			skip = 0
		}
		if i == 0 {
			break
		}
		if skip > 0 {
			skip--
		} else if !yield(n.items[i-1]) {
			return false
		}
	}
	return true
}
