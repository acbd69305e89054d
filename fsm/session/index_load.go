package session

import (
	"iter"
	"math/bits"
	"slices"
)

// Loader decodes the pieces of a snapshot into an Index, with the same result as Index.Decode. It is several times as
// fast, because it stores only the records, and derives the indexes by user and by last use from them at the end. That
// takes one sort each, in place of an insertion at a random place for each record.
type Loader struct{ Index *Index }

// Decode adds the content of a piece that Freeze has written. The index must not be used until Finish has returned.
func (l Loader) Decode(piece []byte) error {
	return l.Index.decode(piece, asSet(&l.Index.records).push)
}

// Finish completes the index after the last piece.
func (l Loader) Finish() {
	x := l.Index
	x.all, x.groups, x.unreadEvictables = Census{}, nil, 0
	for r := range asSet(&x.records).all() {
		x.count(*r, 1)
		if r.Used != 0 && r.Unread {
			x.unreadEvictables++
		}
	}
	x.evictables = derived(x, func(r *Record) (evictable, bool) { return r.evictable(), r.Used != 0 })
	x.members = derived(x, func(r *Record) (member, bool) { return r.member(), r.User != Nobody })
	var previous *member
	for m := range asSet(&x.members).all() {
		if previous == nil || previous.user != m.user {
			x.group(Group(m.user&groupMask)).Users++
		}
		if previous == nil || (previous.user^m.user)&^groupMask != 0 {
			x.all.Users++
		}
		previous = m
	}
}

// derived returns the set of the items that itemOf returns with true for the records of an index.
func derived[T item[T]](x *Index, itemOf func(*Record) (T, bool)) setData[T] {
	items := func(yield func(T) bool) {
		for r := range asSet(&x.records).all() {
			if item, ok := itemOf(r); ok && !yield(item) {
				return
			}
		}
	}
	var s set[T]
	for _, item := range sorted(items, x.records.len) {
		s.push(item)
	}
	return setData[T](s)
}

// sorted returns the items of a sequence of roughly the given length in order. It is a bucket sort by their leading
// bits, which is linear if those are a hash. It iterates over the sequence twice.
func sorted[T item[T]](items iter.Seq[T], length int) []T {
	width := min(bits.Len(uint(length/16)), 16)
	next := make([]int, 1<<width) // for each bucket, first its size, and then the position of its next item
	for item := range items {
		next[item.lead()>>(64-width)]++
	}
	total := 0
	for bucket, size := range next {
		next[bucket] = total
		total += size
	}
	all := make([]T, total)
	for item := range items {
		at := &next[item.lead()>>(64-width)]
		all[*at] = item
		*at++
	}
	begin := 0
	for _, end := range next {
		slices.SortFunc(all[begin:end], T.compare)
		begin = end
	}
	return all
}
