package container

import (
	"cmp"
	"testing"
)

type wideItem [3]int

func (a wideItem) Compare(b wideItem) int { return cmp.Compare(a[0], b[0]) }

// Leaves that lose half of their items are too full to be merged, and must give back their capacity instead.
func TestLeavesGiveBackCapacity(t *testing.T) {
	tree := NewTree[wideItem]()
	for i := range 1000 {
		tree.Set(wideItem{i})
	}
	for i := 0; i < 1000; i += 2 {
		tree.Delete(wideItem{i})
	}
	for _, leaf := range tree.Root().Children() {
		if items := leaf.Items(); cap(items) > len(items)*3/2 {
			t.Errorf("a leaf of %d items has room for %d", len(items), cap(items))
		}
	}
}
