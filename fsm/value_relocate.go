package fsm

import (
	"unsafe"

	"holdfast/fsm/internal/container"
)

// relocate visits the allocations of an object, of a large value those of container.MoveBatch elements from a position on. It
// reports whether further elements follow. The object's and the value's own structs are only visited, because object.clone
// moves them.
func (o *object) relocate(m *container.Mover, from int) (more bool) {
	if !o.isBoxed {
		m.Visit(unsafe.Pointer(o), headerBytes+int(o.keyLen)+int(o.room))
		return false
	}
	b := o.box()
	if from == 0 {
		container.VisitPointer(m, b)
		container.MoveString(m, &b.key)
	}
	switch v := b.value.(type) {
	case *str:
		v.relocate(m)
	case *list:
		return v.relocate(m, from)
	case *set:
		return v.relocate(m, from)
	case *hash:
		return v.relocate(m, from)
	case *zset:
		return v.relocate(m, from)
	case *stream:
		return v.relocate(m, from)
	}
	return false
}

func (s *str) relocate(m *container.Mover) {
	container.VisitPointer(m, s)
	if container.MoveSlice(m, &s.b) {
		s.shared = false
	}
}

// relocate counts positions in chunks.
func (l *list) relocate(m *container.Mover, from int) (more bool) {
	if from == 0 {
		container.VisitPointer(m, l)
		container.VisitPointer(m, l.owner)
		if container.MoveSlice(m, &l.chunks) {
			l.shared = false
		}
	}
	for i := from; i < min(from+container.MoveBatch, len(l.chunks)); i++ {
		c := l.chunks[i]
		movesChunk, movesBytes := container.VisitPointer(m, c), container.VisitSlice(m, c.Bytes())
		if movesChunk || movesBytes {
			l.ownSlice()
			l.chunks[i] = &chunk{l.owner, c.Copy()}
		}
	}
	return from+container.MoveBatch < len(l.chunks)
}

func (s *set) relocate(m *container.Mover, from int) (more bool) {
	if from == 0 {
		container.VisitPointer(m, s)
		s.ints.Move(m)
		s.packed.Move(m)
	}
	return s.tree.Move(m, from, func(e *member) { container.MoveString(m, &e.s) })
}

func (h *hash) relocate(m *container.Mover, from int) (more bool) {
	if from == 0 {
		container.VisitPointer(m, h)
		container.VisitPointer(m, h.deadlines)
		h.packed.Move(m)
	}
	if h.deadlines != nil {
		h.deadlines.byTime.Move(m, from, nil)
	}
	return h.tree.Move(m, from, func(f *fieldByHash) {
		if container.MoveString(m, &f.record) && f.field().deadline != 0 {
			h.deadlines.byTime.Set(f.byTime()) // that item points into the record
		}
	})
}

func (z *zset) relocate(m *container.Mover, from int) (more bool) {
	if from == 0 {
		container.VisitPointer(m, z)
		z.packed.Move(m)
	}
	z.byHash.Move(m, from, nil)
	return z.byScore.Move(m, from, func(e *scored) {
		if container.MoveString(m, &e.member) && z.byHash != nil {
			z.byHash.Set(hashMember(*e)) // both trees point to the same bytes
		}
	})
}

// relocate leaves the names of groups and consumers in place, which are few.
func (s *stream) relocate(m *container.Mover, from int) (more bool) {
	if from == 0 {
		container.VisitPointer(m, s)
	}
	g := &s.groups
	more = s.blocks.Move(m, from, func(b *streamBlock) { container.MoveSlice(m, &b.b) })
	more = g.byName.Move(m, from, nil) || more
	more = g.consumers.Move(m, from, nil) || more
	more = g.pending.Move(m, from, nil) || more
	return g.owned.Move(m, from, nil) || more
}
