package container

// Heap is a binary heap whose items know their index in it, so that any item can be moved or removed. If Before
// is a total order, items come out in the same order on every node, whatever the history of the heap.
type Heap[T HeapItem[T]] struct {
	items []T // invariant: no item is Before its parent, and *items[i].HeapIndex() == i
}

// HeapItem is the constraint for the items of a Heap. An item stores its own index, so it can be in only one Heap at a
// time.
type HeapItem[T any] interface {
	Before(T) bool
	HeapIndex() *int32 // returns the address of the field in which the Heap keeps the item's index
}

// Items returns all items, in an order that depends on the heap's history. The caller must not change the slice.
func (h *Heap[T]) Items() []T { return h.items }

// First returns the smallest item by Before, without removing it. ok is false if the heap is empty.
func (h *Heap[T]) First() (item T, ok bool) {
	if len(h.items) == 0 {
		return item, false
	}
	return h.items[0], true
}

func (h *Heap[T]) place(i int, item T) {
	h.items[i] = item
	*item.HeapIndex() = int32(i)
}

func (h *Heap[T]) swap(i, j int) {
	a, b := h.items[i], h.items[j]
	h.place(i, b)
	h.place(j, a)
}

// Add adds an item that is in no heap.
func (h *Heap[T]) Add(item T) {
	h.items = append(h.items, item)
	h.place(len(h.items)-1, item)
	h.up(len(h.items) - 1)
}

// Remove removes an item that is in the heap.
func (h *Heap[T]) Remove(item T) {
	i, last := int(*item.HeapIndex()), len(h.items)-1
	if i != last {
		h.swap(i, last)
	}
	var none T
	h.items[last] = none
	h.items = h.items[:last]
	if i != last {
		h.Fix(h.items[i])
	}
	h.items = FitLong(h.items)
}

// Replace puts item at the position of old, which must be in the heap and sort equal to item.
func (h *Heap[T]) Replace(old, item T) { h.place(int(*old.HeapIndex()), item) }

// Fix restores the heap order after the sort key of item has changed.
func (h *Heap[T]) Fix(item T) {
	if i := int(*item.HeapIndex()); !h.down(i) {
		h.up(i)
	}
}

func (h *Heap[T]) up(i int) {
	for i > 0 {
		parent := (i - 1) / 2
		if !h.items[i].Before(h.items[parent]) {
			return
		}
		h.swap(i, parent)
		i = parent
	}
}

func (h *Heap[T]) down(i int) bool {
	start := i
	for {
		child := 2*i + 1
		if child >= len(h.items) {
			break
		}
		if child+1 < len(h.items) && h.items[child+1].Before(h.items[child]) {
			child++
		}
		if !h.items[child].Before(h.items[i]) {
			break
		}
		h.swap(i, child)
		i = child
	}
	return i > start
}
