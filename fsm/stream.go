package fsm

import (
	"iter"
	"math"
	"slices"

	"holdfast/fsm/internal/container"
)

// stream is a sequence of entries, each with an id and fields. It may be empty, unlike other collections.
//
// The ids of the entries ascend. Those of deleted ones need not, because XSETID can go back to the last one that is left.
//
// The entries are in blocks. Which entries share a block is part of the state, because XTRIM with "~" deletes
// whole blocks. So snapshots have the same blocks.
type stream struct {
	blocks  *container.Tree[streamBlock]
	n       int      // entries that are not deleted
	bytes   int      // of the blocks, as Go allocates them
	last    streamID // the greatest id that an entry ever had, or what XSETID has set
	deleted streamID // the greatest id that XDEL has deleted
	added   uint64   // how many entries were ever added
	groups  streamGroups
}

func newStream() *stream { return &stream{blocks: container.NewTree[streamBlock]()} }

func (s *stream) kind() string { return "stream" }

func (s *stream) clone() value {
	c := *s
	c.blocks, c.groups = s.blocks.Clone(), s.groups.clone()
	return &c
}

// owners returns the owners of all trees.
func (s *stream) owners() []*container.Owner { return append(s.groups.owners(), s.blocks.Owner()) }

// own returns a block whose bytes may be changed. Bytes that are appended need no undo, because nobody reads
// beyond the length that a block had.
func (s *stream) own(b streamBlock) streamBlock {
	if b.owner != s.blocks.Owner() {
		b.b, b.owner = slices.Clone(b.b), s.blocks.Owner()
	}
	return b
}

// put adds or replaces a block.
func (s *stream) put(b streamBlock) {
	old, _ := s.blocks.Set(b)
	s.bytes += sizeClass(len(b.b)) - sizeClass(len(old.b))
}

func (s *stream) drop(b streamBlock) {
	s.blocks.Delete(b)
	s.bytes -= sizeClass(len(b.b))
	s.n -= b.live
}

// add appends an entry. Its id must be greater than the last one. pairs are names and values.
func (s *stream) add(id streamID, pairs [][]byte, limits *encodingLimits) {
	var b streamBlock
	for b = range s.blocks.Backward(s.blocks.Len() - 1) {
		break
	}
	if s.n == 0 && id.before(b.first) { // XSETID has gone back, and what is in the blocks is deleted
		for s.blocks.Len() > 0 {
			s.drop(s.blocks.At(0))
		}
		b = streamBlock{}
	}
	switch {
	case b.b == nil:
		b = newStreamBlock(id, pairs, s.blocks.Owner())
	case !b.hasRoom(pairs, limits):
		b.shrink()
		s.put(b)
		b = newStreamBlock(id, pairs, s.blocks.Owner())
	default:
		b = s.own(b)
	}
	b.add(id, pairs)
	s.put(b)
	s.n++
	s.added++
	s.last = id
}

// entries visits the entries with ids in a range, or the same ones in reverse order.
func (s *stream) entries(from, to streamID, backward bool) iter.Seq[streamEntry] {
	if backward {
		return s.backward(from, to)
	}
	return func(yield func(streamEntry) bool) {
		for b := range s.blocks.From(s.blockWith(from)) {
			for e := range b.entries() {
				if e.deleted || e.id.before(from) {
					continue
				}
				if to.before(e.id) || !yield(e) {
					return
				}
			}
		}
	}
}

// blockWith returns the rank of the block that has an id, if there is an entry with it.
func (s *stream) blockWith(id streamID) int {
	return max(0, s.blocks.Search(func(b streamBlock) bool { return !id.before(b.first) })-1)
}

func (s *stream) backward(from, to streamID) iter.Seq[streamEntry] {
	return func(yield func(streamEntry) bool) {
		var list []streamEntry // of a block
		for b := range s.blocks.Backward(s.blockWith(to)) {
			list = list[:0]
			for e := range b.entries() {
				if !e.deleted && !to.before(e.id) {
					list = append(list, e)
				}
			}
			for _, e := range slices.Backward(list) {
				if e.id.before(from) || !yield(e) {
					return
				}
			}
		}
	}
}

// elementsBeside returns how many elements of a block are visited, at most, to find an entry. One that is alone in its block
// may have a million fields, but find does not look at them.
func (s *stream) elementsBeside(id streamID) int {
	if s.blocks.Len() == 0 {
		return 0
	}
	if b := s.blocks.At(s.blockWith(id)); b.live+b.deleted > 1 {
		return b.elements
	}
	return 1
}

func (s *stream) find(id streamID) (e streamEntry, ok bool) {
	if s.blocks.Len() == 0 {
		return e, false
	}
	if b := s.blocks.At(s.blockWith(id)); b.live+b.deleted == 1 && b.first != id {
		return e, false
	}
	for e := range s.entries(id, id, false) {
		return e, true
	}
	return e, false
}

// hasAfter reports whether there are entries after an id.
func (s *stream) hasAfter(id streamID) bool {
	from, ok := id.next()
	for range s.entries(from, lastStreamID, false) {
		return ok
	}
	return false
}

// edge returns the first or the last entry.
func (s *stream) edge(last bool) (e streamEntry, ok bool) {
	for e := range s.entries(streamID{}, lastStreamID, last) {
		return e, true
	}
	return e, false
}

// delete deletes the entry with an id, and reports whether there was one.
func (s *stream) delete(id streamID) bool {
	e, ok := s.find(id)
	if !ok {
		return false
	}
	if b := s.blocks.At(s.blockWith(id)); b.live == 1 {
		s.drop(b)
	} else {
		s.mark(b, e)
	}
	return true
}

// mark marks entries of a block as deleted. As in Redis, trimming can mark all of them.
func (s *stream) mark(b streamBlock, entries ...streamEntry) {
	b = s.own(b)
	bytes := b.b
	for _, e := range entries {
		bytes[e.start] |= isDeleted // a small integer is one byte
		s.blocks.Owner().Record(func() { bytes[e.start] &^= isDeleted })
	}
	b.live -= len(entries)
	b.deleted += len(entries)
	s.put(b)
	s.n -= len(entries)
}

// trimming says which entries at the beginning of a stream are deleted.
type trimming struct {
	byID   bool
	maxLen int64    // keep so many entries, unless byID is set
	minID  streamID // delete entries before this one, if byID is set
	approx bool     // delete only whole blocks
	limit  int64    // how many entries may be deleted; 0: any number
}

// trim deletes entries and returns how many.
func (s *stream) trim(t trimming) (deleted int64) {
	for s.blocks.Len() > 0 && (t.byID || int64(s.n) > t.maxLen) {
		b := s.blocks.At(0)
		if t.limit > 0 && deleted+int64(b.live) > t.limit {
			break
		}
		if t.byID && b.last().before(t.minID) || !t.byID && int64(s.n-b.live) >= t.maxLen {
			s.drop(b)
			deleted += int64(b.live)
			continue
		}
		if !t.approx {
			deleted += s.trimBlock(b, t)
		}
		break
	}
	return deleted
}

// trimBlock deletes entries of the first block, but not all of it.
func (s *stream) trimBlock(b streamBlock, t trimming) int64 {
	most := int64(math.MaxInt64)
	if !t.byID {
		most = int64(s.n) - t.maxLen
	}
	var old []streamEntry
	for e := range b.entries() {
		if int64(len(old)) == most || t.byID && !e.id.before(t.minID) {
			break
		}
		if !e.deleted {
			old = append(old, e)
		}
	}
	if len(old) > 0 {
		s.mark(b, old...)
	}
	return int64(len(old))
}
