package endings

import (
	"iter"
	"slices"

	"holdfast/fsm/session"
)

// span is a Bloom filter for a run of closed blocks. An import looks up every session that it brings, and the spans let
// each lookup skip nearly all blocks without visiting them. A span is derived from its blocks, and changes no result.
type span [2048]uint64

const (
	spanBlocks = 64
	anySession = 0 // the hash under which a span notes an entry that may concern any session
)

// join adds a block that has just been closed to the span of its predecessor, or to a new span.
func (b *block) join(previous *block) {
	if previous.span == nil || previous.place+1 == spanBlocks {
		b.span = new(span)
	} else {
		b.span, b.place = previous.span, previous.place+1
	}
	for _, r := range b.rows {
		word, bits := place(b.span[:], b.hashOf(r))
		*word |= bits
	}
}

// hashOf returns the hash by which Concerning finds a row.
func (b *block) hashOf(r row) uint64 {
	switch {
	case b.isBulk:
		return anySession
	case r.cause&^causeFlags == UserOrder:
		return r.user
	}
	return uint64(r.handle)
}

// Concerning iterates, in no particular order, over the entries that can tell what has become of a user's session on a
// key: those with its handle, the orders against that user or all users, and those that are Unlisted. user may be
// session.Nobody.
func (l *Log) Concerning(handle session.Handle, user session.User) iter.Seq[Entry] {
	hashes := []uint64{uint64(handle), user[0], anySession}
	mayConcern := func(filter []uint64) bool {
		return slices.ContainsFunc(hashes, func(hash uint64) bool { return mayHave(filter, hash) })
	}
	search := func(b *block, yield func(Entry) bool) bool {
		if b.isBulk {
			return b.findSession(handle, user, yield)
		}
		if b.filter != nil && !mayConcern(b.filter[:]) {
			return true
		}
		for _, r := range b.rows {
			if slices.Contains(hashes, b.hashOf(r)) && !yield(b.entry(r)) {
				return false
			}
		}
		return true
	}
	return func(yield func(Entry) bool) {
		for q := range l.queues {
			if !search(&q.open, yield) {
				return
			}
			for i := len(q.closed) - 1; i >= 0; i-- {
				b := q.closed[i]
				if b.span != nil && !mayConcern(b.span[:]) {
					i -= b.place
				} else if !search(b, yield) {
					return
				}
			}
		}
		slices.Values(l.traces)(yield)
	}
}

// findSession yields a bulk's entry for a user's session on a key, or its Unlisted entries. It returns false if yield does.
func (b *block) findSession(handle session.Handle, user session.User, yield func(Entry) bool) bool {
	if user == session.Nobody && b.members.Len() > 0 {
		return true // the list is ordered by user
	}
	return b.findInBulk(Query{User: user}, func(e Entry) bool {
		e.User = user[0]
		return !e.Unlisted && e.Handle != handle || yield(e)
	})
}

// All iterates over the entries of single sessions and the notes, in no particular order.
func (l *Log) All() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for q := range l.queues {
			for _, b := range append(slices.Clone(q.closed), &q.open) {
				for _, r := range b.rows {
					if !b.isBulk && !yield(b.entry(r)) {
						return
					}
				}
			}
		}
	}
}
