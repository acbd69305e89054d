package container

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

type number int

func (a number) Compare(b number) int { return cmp.Compare(a, b) }

// checkTree compares a tree with a sorted slice of its items.
func checkTree(t *testing.T, tree *Tree[number], want []number) {
	t.Helper()
	if got := slices.Collect(tree.From(0)); !slices.Equal(got, want) {
		t.Fatalf("%d items, want %d, or others", len(got), len(want))
	}
	if tree.Len() != len(want) {
		t.Fatalf("length %d, want %d", tree.Len(), len(want))
	}
	for _, rank := range []int{0, 1, len(want) / 3, len(want) - 1} {
		if rank < 0 || rank >= len(want) {
			continue
		}
		if got := tree.At(rank); got != want[rank] {
			t.Fatalf("at(%d) is %v, want %v", rank, got, want[rank])
		}
		if got := slices.Collect(tree.From(rank)); !slices.Equal(got, want[rank:]) {
			t.Fatalf("from(%d) gives %d items", rank, len(got))
		}
		backward := slices.Collect(tree.Backward(rank))
		slices.Reverse(backward)
		if !slices.Equal(backward, want[:rank+1]) {
			t.Fatalf("backward(%d) gives %d items", rank, len(backward))
		}
	}
	if tree.root != nil {
		checkNode(t, tree.root, true)
	}
}

func checkNode(t *testing.T, n *Node[number], root bool) (height int) {
	t.Helper()
	count := len(n.items)
	tooFew := !root && count < minItems-1 // what the split of a last child leaves
	if count > maxItems || tooFew {
		t.Fatalf("a node has %d items", count)
	}
	if n.children != nil {
		if len(n.children) != len(n.items)+1 {
			t.Fatalf("%d children beside %d items", len(n.children), len(n.items))
		}
		for i, child := range n.children {
			h := checkNode(t, child, false)
			if i > 0 && h != height {
				t.Fatalf("heights %d and %d", height, h)
			}
			height = h
			count += child.count
		}
	}
	if n.count != count {
		t.Fatalf("count %d, but there are %d", n.count, count)
	}
	return height + 1
}

// A tree behaves like a sorted slice, and clones of it do not change.
func TestTree(t *testing.T) {
	for _, spread := range []int{10, 1000, 100000} {
		t.Run(fmt.Sprint(spread), func(t *testing.T) {
			dice := rand.New(rand.NewPCG(uint64(spread), 0))
			tree := NewTree[number]()
			frozen := NewTree[number]()
			var model, frozenModel []number
			for step := range 20000 {
				growing := step/4000%2 == 0
				n := number(dice.IntN(spread))
				i, there := slices.BinarySearch(model, n)
				if rank := tree.Rank(n); rank != i {
					t.Fatalf("rank of %d is %d, want %d", n, rank, i)
				}
				if growing == (dice.IntN(10) != 0) {
					if _, replaced := tree.Set(n); replaced != there {
						t.Fatalf("set %d: replaced %v", n, replaced)
					}
					if !there {
						model = slices.Insert(model, i, n)
					}
				} else {
					if _, deleted := tree.Delete(n); deleted != there {
						t.Fatalf("delete %d: %v", n, deleted)
					}
					if there {
						model = slices.Delete(model, i, i+1)
					} else if len(model) > 0 {
						i := dice.IntN(len(model))
						if got, _ := tree.Delete(tree.At(i)); got != model[i] {
							t.Fatalf("the item of rank %d is %d, want %d", i, got, model[i])
						}
						model = slices.Delete(model, i, i+1)
					}
				}
				if _, ok := tree.Get(n); ok != slices.Contains(model, n) && spread == 10 {
					t.Fatalf("get %d: %v", n, ok)
				}
				if step%1000 == 999 {
					checkTree(t, tree, model)
					checkTree(t, frozen, frozenModel)
					frozen, frozenModel = tree, slices.Clone(model)
					tree = tree.Clone()
				}
			}
		})
	}
}

// Items that arrive in order leave nodes behind that are three quarters full.
func TestTreeInOrder(t *testing.T) {
	tree := NewTree[number]()
	const n = 100000
	for i := range n {
		tree.Set(number(i))
	}
	nodes, slots := 0, 0
	var visit func(*Node[number])
	visit = func(n *Node[number]) {
		nodes++
		slots += cap(n.items)
		for _, child := range n.children {
			visit(child)
		}
	}
	visit(tree.root)
	if fill := float64(n) / float64(slots); fill < 0.9 {
		t.Errorf("%d items take %d slots", n, slots)
	}
	if perNode := n / nodes; perNode < maxItems*2/3 {
		t.Errorf("%d items a node", perNode)
	}
}

type undoList []func()

func (l *undoList) Record(undo func()) { *l = append(*l, undo) }

// Recorded changes can be undone, and the log stays short however many there are.
func TestTreeUndo(t *testing.T) {
	for _, changes := range []int{1, maxInverses, maxInverses + 1, 1000} {
		tree := NewTree[number]()
		for n := range number(1000) {
			tree.Set(2 * n)
		}
		want := slices.Collect(tree.From(0))
		var log undoList
		owner := tree.Owner()
		owner.RecordTo(&log)
		for n := range number(changes) {
			if n%4 == 0 {
				tree.Delete(n)
			} else {
				tree.Set(n)
			}
		}
		owner.RecordTo(nil)
		if len(log) != min(changes, maxInverses+1) {
			t.Errorf("%d changes take %d steps to undo", changes, len(log))
		}
		for _, undo := range slices.Backward(log) {
			undo()
		}
		if got := slices.Collect(tree.From(0)); !slices.Equal(got, want) {
			t.Errorf("after undoing %d changes: %d items, want %d, or others", changes, len(got), len(want))
		}
	}
}
