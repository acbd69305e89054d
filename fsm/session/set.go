package session

import (
	"iter"
	"slices"
	"sort"
)

// item is totally ordered, first by lead. Items that compare as 0 are the same item.
type item[T any] interface {
	lead() uint64
	compare(T) int
}

// set is an ordered set: sorted chunks below one directory. Its items hold no pointers, so the garbage collector skips
// them, and a frozen copy shares every chunk. The zero value is empty.
type set[T item[T]] struct {
	chunks []chunk[T] // none is empty
	len    int
	epoch  uint32
}

// setData is a set without its methods, for the fields of exported types. The compiler would otherwise compile those methods
// again in every package that mentions such a type or fsm.Machine.
type setData[T item[T]] set[T]

func asSet[T item[T]](data *setData[T]) *set[T] { return (*set[T])(data) }

type chunk[T any] struct {
	lead  uint64 // of items[0]
	epoch uint32 // Invariant: a frozen copy may hold items iff epoch differs from the set's.
	items []T
}

const (
	chunkItems = 128
	chunkStep  = 8 // chunks grow by this many items rather than doubling
)

// find returns where an item is or belongs. The set must not be empty.
func (s *set[T]) find(key T) (c, i int, found bool) {
	lead := key.lead()
	c = max(0, sort.Search(len(s.chunks), func(c int) bool {
		next := &s.chunks[c]
		return next.lead > lead || next.lead == lead && next.items[0].compare(key) > 0
	})-1)
	items := s.chunks[c].items
	// Most leads are hashes, so interpolation saves the cache misses of a binary search. It affects only the speed.
	low := s.chunks[c].lead
	if c+1 == len(s.chunks) || s.chunks[c+1].lead == low {
		i, found = slices.BinarySearchFunc(items, key, T.compare)
		return c, i, found
	}
	if lead > low {
		i = int((lead - low) / ((s.chunks[c+1].lead-low)/uint64(len(items)) + 1))
	}
	for i > 0 && items[i-1].compare(key) >= 0 {
		i--
	}
	for i < len(items) && items[i].compare(key) < 0 {
		i++
	}
	return c, i, i < len(items) && items[i].compare(key) == 0
}

func (s *set[T]) get(key T) (found T, ok bool) {
	if s.len > 0 {
		if c, i, ok := s.find(key); ok {
			return s.chunks[c].items[i], true
		}
	}
	return found, false
}

func (s *set[T]) first() (first T, ok bool) {
	if s.len == 0 {
		return first, false
	}
	return s.chunks[0].items[0], true
}

// from visits the items that are not before key. The set must not change meanwhile.
func (s *set[T]) from(key T) iter.Seq[T] {
	return func(yield func(T) bool) {
		if s.len == 0 {
			return
		}
		for c, i, _ := s.find(key); c < len(s.chunks); c, i = c+1, 0 {
			for _, item := range s.chunks[c].items[i:] {
				if !yield(item) {
					return
				}
			}
		}
	}
}

func (s *set[T]) newChunk(items []T) chunk[T] {
	return chunk[T]{items[0].lead(), s.epoch, append(slices.Grow([]T(nil), len(items)+chunkStep), items...)}
}

// own returns a chunk that may be changed and has room for more items.
func (s *set[T]) own(c, more int) *chunk[T] {
	if k := &s.chunks[c]; k.epoch != s.epoch || len(k.items)+more > cap(k.items) {
		*k = s.newChunk(k.items)
	}
	return &s.chunks[c]
}

// put adds an item, or replaces its equal.
func (s *set[T]) put(item T) (old T, replaced bool) {
	if s.len == 0 {
		s.chunks, s.len = []chunk[T]{s.newChunk([]T{item})}, 1
		return old, false
	}
	c, i, found := s.find(item)
	if found {
		k := s.own(c, 0)
		old, k.items[i] = k.items[i], item
		return old, true
	}
	// Ascending items, as a snapshot has them, get whole chunks. Growing each by steps would leave many times its size as garbage.
	if c+1 == len(s.chunks) && i == chunkItems {
		s.chunks = append(s.chunks, chunk[T]{item.lead(), s.epoch, append(make([]T, 0, chunkItems), item)})
		s.len++
		return old, false
	}
	k := s.own(c, 1)
	k.items = slices.Insert(k.items, i, item)
	k.lead = k.items[0].lead()
	s.len++
	if len(k.items) > chunkItems {
		half := len(k.items) / 2
		s.chunks = slices.Replace(s.chunks, c, c+1, s.newChunk(k.items[:half]), s.newChunk(k.items[half:]))
	}
	return old, false
}

func (s *set[T]) delete(key T) (old T, found bool) {
	if s.len == 0 {
		return old, false
	}
	c, i, found := s.find(key)
	if !found {
		return old, false
	}
	k := s.own(c, 0)
	old = k.items[i]
	k.items = slices.Delete(k.items, i, i+1)
	s.len--
	switch {
	case len(k.items) == 0:
		s.chunks = slices.Delete(s.chunks, c, c+1)
	case c > 0 && len(s.chunks[c-1].items)+len(k.items) <= chunkItems/2:
		s.chunks = slices.Replace(s.chunks, c-1, c+1, s.newChunk(slices.Concat(s.chunks[c-1].items, k.items)))
	case cap(k.items) > 2*(len(k.items)+chunkStep):
		*k = s.newChunk(k.items)
	default:
		k.lead = k.items[0].lead()
	}
	return old, true
}

// frozen returns a copy that must not be changed, and that later changes of s do not affect.
func (s *set[T]) frozen() set[T] {
	s.epoch++
	return set[T]{chunks: slices.Clone(s.chunks), len: s.len}
}
