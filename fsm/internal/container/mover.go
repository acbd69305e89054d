package container

import (
	"slices"
	"unsafe"
)

// Mover visits the allocations of a structure, and replaces some by copies at other addresses. That changes nothing but how
// the heap is laid out.
type Mover struct {
	// Wants is called with the address and the size in bytes of each allocation, and reports whether it should move.
	Wants func(address uintptr, bytes int) bool

	// Moves allows changes, so the caller must own the structure. Without it, the Mover only sets Wanted.
	Moves bool

	Wanted bool // Wants has returned true
	Work   int  // one for each visited allocation, and one for each KiB that has moved
}

// Visit visits an allocation, and reports whether the caller should move it now.
func (m *Mover) Visit(p unsafe.Pointer, bytes int) bool {
	wants := bytes > 0 && m.Wants(uintptr(p), bytes)
	m.Wanted = m.Wanted || wants
	m.Work++
	if wants && m.Moves {
		m.Work += bytes >> 10
	}
	return wants && m.Moves
}

// VisitPointer is Mover.Visit for the struct that p points to, if there is one.
func VisitPointer[T any](m *Mover, p *T) bool {
	return p != nil && m.Visit(unsafe.Pointer(p), int(unsafe.Sizeof(*p)))
}

// VisitSlice is Mover.Visit for the array of a slice.
func VisitSlice[E any](m *Mover, s []E) bool {
	return m.Visit(unsafe.Pointer(unsafe.SliceData(s)), cap(s)*int(unsafe.Sizeof(*new(E))))
}

// MoveSlice visits the array of *s, and reports whether it has moved it.
func MoveSlice[E any](m *Mover, s *[]E) bool {
	moves := VisitSlice(m, *s)
	if moves {
		*s = slices.Clone(*s)
	}
	return moves
}

// MoveString visits the bytes of *s, and reports whether it has moved them.
func MoveString(m *Mover, s *string) bool {
	moves := m.Visit(unsafe.Pointer(unsafe.StringData(*s)), len(*s))
	if moves {
		*s = string([]byte(*s))
	}
	return moves
}

// Move visits the sequence's bytes.
func (p *Packed) Move(m *Mover) {
	if MoveSlice(m, &p.b) {
		p.shared = false
	}
}

// Move visits the set's bytes.
func (s *Intset) Move(m *Mover) {
	if MoveSlice(m, &s.b) {
		s.shared = false
	}
}

// MoveBatch is the number of items that Tree.Move visits at a time.
const MoveBatch = 256

// Move visits the nodes of MoveBatch items from a rank on, and calls item, unless it is nil, for each of those. That function
// may replace the item by an equal one if m.Moves is set. Move reports whether further items follow. The tree may be nil.
//
// The tree's own struct and its Owner are only visited, because Clone moves them.
func (t *Tree[T]) Move(m *Mover, from int, item func(*T)) (more bool) {
	if t == nil {
		return false
	}
	if from == 0 {
		VisitPointer(m, t)
		VisitPointer(m, t.owner)
	}
	if from < t.Len() {
		t.moveNode(m, &t.root, from, from+MoveBatch, item)
	}
	return from+MoveBatch < t.Len()
}

// moveNode is Move for the ranks from first up to but not including end within the subtree at *at. A node is visited together
// with the first item below it, and so only once in a series of batches.
func (t *Tree[T]) moveNode(m *Mover, at **Node[T], first, end int, item func(*T)) {
	if m.Moves {
		*at = t.own(*at)
	}
	n := *at
	if first <= 0 {
		if VisitPointer(m, n) {
			n = new(*n)
			*at = n
		}
		MoveSlice(m, &n.items)
		MoveSlice(m, &n.children)
	}
	rank := 0
	for i := 0; i <= len(n.items) && rank < end; i++ {
		if n.children != nil {
			count := n.children[i].count
			if rank+count > first {
				t.moveNode(m, &n.children[i], first-rank, end-rank, item)
			}
			rank += count
		}
		if i < len(n.items) && first <= rank && rank < end && item != nil {
			item(&n.items[i])
		}
		rank++
	}
}
