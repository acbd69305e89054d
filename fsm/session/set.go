package session

import (
	"iter"
	"slices"
	"sort"

	"holdfast/fsm/internal/container"
)

// item is the constraint for the elements of a set. compare is a total order, in which items that compare as 0 are the
// same item. lead returns the leading 64 bits of the sort key.
type item[T any] interface {
	lead() uint64
	compare(T) int
}

// set is an ordered set, stored as a slice of sorted chunks. Its items hold no pointers, so the garbage collector skips
// them. Chunks are copy-on-write, so a frozen copy shares all of them. The zero value is empty.
type set[T item[T]] struct {
	chunks []chunk[T] // the chunks in ascending order; none is empty
	len    int
	epoch  uint32
}

// setData is a set without its methods, for the fields of exported types. The compiler would otherwise compile those methods
// again in every package that mentions such a type or fsm.Machine.
type setData[T item[T]] set[T]

func asSet[T item[T]](data *setData[T]) *set[T] { return (*set[T])(data) }

type chunk[T any] struct {
	lead  uint64 // caches items[0].lead()
	epoch uint32 // Invariant: a frozen copy may share the chunk's items iff this epoch differs from the set's.
	items []T
}

const (
	chunkItems = 128
	chunkStep  = 8 // a chunk's capacity grows by this many items rather than doubling
)

// find returns the chunk c and the index i at which key is or belongs. The set must not be empty.
func (s *set[T]) find(key T) (c, i int, found bool) {
	lead := key.lead()
	c = max(0, sort.Search(len(s.chunks), func(c int) bool {
		next := &s.chunks[c]
		return next.lead > lead || next.lead == lead && next.items[0].compare(key) > 0
	})-1)
	items := s.chunks[c].items
	// The leading 64 bits of the items' sort keys are mostly hashes, so interpolating the position within the chunk
	// saves the processor cache misses of a binary search. The estimate affects only the speed, not the result.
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

// from iterates in order over the items that are not before key. The set must not change during the iteration.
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

// all iterates in order over all items, which the caller must not change.
func (s *set[T]) all() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for _, k := range s.chunks {
			for i := range k.items {
				if !yield(&k.items[i]) {
					return
				}
			}
		}
	}
}

func (s *set[T]) newChunk(items []T) chunk[T] {
	return chunk[T]{items[0].lead(), s.epoch, append(slices.Grow([]T(nil), len(items)+chunkStep), items...)}
}

// own returns chunk c, ready to be changed. It first copies the chunk if a frozen copy may share it, or if it has no
// capacity for the given number of additional items.
func (s *set[T]) own(c, more int) *chunk[T] {
	if k := &s.chunks[c]; k.epoch != s.epoch || len(k.items)+more > cap(k.items) {
		*k = s.newChunk(k.items)
	}
	return &s.chunks[c]
}

// put adds an item, or replaces and returns the item that compares as equal.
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
	// When items arrive in ascending order, as from a snapshot, allocate each chunk at full size. Growing it by
	// chunkStep would leave many times its size as garbage.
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

// push is like put, but needs no search for an item that sorts after all others.
func (s *set[T]) push(item T) {
	if s.len > 0 {
		k := &s.chunks[len(s.chunks)-1]
		n := len(k.items)
		if k.epoch == s.epoch && n < min(cap(k.items), chunkItems) && k.items[n-1].compare(item) < 0 {
			k.items = append(k.items, item)
			s.len++
			return
		}
	}
	s.put(item)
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
		s.chunks = container.FitLong(slices.Delete(s.chunks, c, c+1))
	case s.areSmall(c - 1):
		s.merge(c - 1)
	case s.areSmall(c):
		s.merge(c)
	case cap(k.items) > (len(k.items)+chunkStep)*5/4:
		*k = s.newChunk(k.items)
	default:
		k.lead = k.items[0].lead()
	}
	return old, true
}

// areSmall reports whether chunk c and its successor exist, and have few enough items to be merged.
func (s *set[T]) areSmall(c int) bool {
	return c >= 0 && c+1 < len(s.chunks) && len(s.chunks[c].items)+len(s.chunks[c+1].items) <= chunkItems*3/4
}

// merge merges chunk c with its successor.
func (s *set[T]) merge(c int) {
	merged := s.newChunk(slices.Concat(s.chunks[c].items, s.chunks[c+1].items))
	s.chunks = container.FitLong(slices.Replace(s.chunks, c, c+2, merged))
}

// frozen returns a read-only copy of the set, which later changes of s do not affect.
func (s *set[T]) frozen() set[T] {
	s.epoch++
	return set[T]{chunks: slices.Clone(s.chunks), len: s.len}
}

// saved returns a copy of the set that can later replace it. The two share their chunks, so it is quick.
func (s *set[T]) saved() setData[T] {
	saved := s.frozen()
	saved.epoch = s.epoch
	return setData[T](saved)
}
