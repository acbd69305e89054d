package fsm

import (
	"iter"
	"math"
	"slices"

	"holdfast/fsm/internal/container"
)

// stream is the value of a Redis stream: a sequence of entries, each with an id and fields. Unlike other collections,
// it may be empty.
//
// The ids of the live entries ascend. Those of deleted entries need not, because XSETID can set the last id back to
// that of the last live entry.
//
// The entries are stored in blocks. The block boundaries are part of the replicated state, because XTRIM with "~"
// deletes whole blocks, so snapshots preserve them.
type stream struct {
	blocks  *container.Tree[streamBlock]
	n       int      // number of live (not deleted) entries
	bytes   int      // memory of the blocks, rounded up to Go's size classes
	last    streamID // last id: the greatest id that an entry ever had, unless XSETID has set another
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

// owners returns the copy-on-write owners of all the stream's trees, so that the rollback log can record their changes.
func (s *stream) owners() []*container.Owner { return append(s.groups.owners(), s.blocks.Owner()) }

// own returns b for modification, with its bytes copied if they belong to another clone of the stream. Appending to the
// bytes needs no undo record, because a rollback restores the block's old length, and nothing reads beyond it.
func (s *stream) own(b streamBlock) streamBlock {
	if b.owner != s.blocks.Owner() {
		b.b, b.owner = slices.Clone(b.b), s.blocks.Owner()
	}
	return b
}

// put adds a block, or replaces the block with the same first id, and updates the stream's memory count.
func (s *stream) put(b streamBlock) {
	old, _ := s.blocks.Set(b)
	s.bytes += sizeClass(len(b.b)) - sizeClass(len(old.b))
}

func (s *stream) drop(b streamBlock) {
	s.blocks.Delete(b)
	s.bytes -= sizeClass(len(b.b))
	s.n -= b.live
}

// add appends an entry, whose id must be greater than the stream's last id. pairs alternates field names and values.
func (s *stream) add(id streamID, pairs [][]byte, limits *encodingLimits) {
	var b streamBlock
	for b = range s.blocks.Backward(s.blocks.Len() - 1) {
		break
	}
	if s.n == 0 && id.before(b.first) { // XSETID has lowered the last id, and the blocks hold only deleted entries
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

// entries iterates over the live entries whose ids are in the inclusive range, in descending order if backward is set.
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

// blockWith returns the index of the block that would hold id: the last block that does not begin after id, or 0 if
// there is none.
func (s *stream) blockWith(id streamID) int {
	return max(0, s.blocks.Search(func(b streamBlock) bool { return !id.before(b.first) })-1)
}

func (s *stream) backward(from, to streamID) iter.Seq[streamEntry] {
	return func(yield func(streamEntry) bool) {
		var list []streamEntry // buffers the current block's entries, because a block can be decoded only forwards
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

// elementsScanned returns the maximum number of listpack elements that stream.find scans to look up id, so that the
// command can be charged for that work. A block with a single entry counts as 1: that entry may have a million fields,
// but find does not examine them.
func (s *stream) elementsScanned(id streamID) int {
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

// edge returns the first live entry, or the last one if last is set. ok is false if the stream is empty.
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
		s.markDeleted(b, e)
	}
	return true
}

// markDeleted sets the deleted flag on entries of block b, which keep their bytes. As in Redis, trimming can leave a
// block with only deleted entries.
func (s *stream) markDeleted(b streamBlock, entries ...streamEntry) {
	b = s.own(b)
	bytes := b.b
	for _, e := range entries {
		bytes[e.start] |= isDeleted // the flags are a small listpack integer, which is encoded as one plain byte
		s.blocks.Owner().Record(func() { bytes[e.start] &^= isDeleted })
	}
	b.live -= len(entries)
	b.deleted += len(entries)
	s.put(b)
	s.n -= len(entries)
}

// trimming holds the options of XTRIM or XADD that select which of a stream's oldest entries are deleted.
type trimming struct {
	byID   bool
	maxLen int64    // MAXLEN: number of entries to keep; unused if byID is set
	minID  streamID // MINID: entries with smaller ids are deleted; used only if byID is set
	approx bool     // "~": delete only whole blocks
	limit  int64    // LIMIT: the most entries to delete; 0 for no limit
}

// trim deletes the oldest entries as t specifies, and returns how many it deleted.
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

// trimBlock flags as deleted the entries that t selects in b, the stream's first block, and returns their number. The
// block itself stays.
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
		s.markDeleted(b, old...)
	}
	return int64(len(old))
}
