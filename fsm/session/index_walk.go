package session

import (
	"cmp"
	"iter"
)

// Position is a place in the order in which Index.Walk visits records. It means the same in every database, and stays
// valid while the index changes. The zero value is the start.
type Position struct {
	Group  Group // always 0 in a walk over all records
	Handle Handle
}

// Before reports whether a walk reaches p before q.
func (p Position) Before(q Position) bool {
	return cmp.Or(cmp.Compare(p.Group, q.Group), cmp.Compare(p.Handle, q.Handle)) < 0
}

// Walk iterates over a user's records from the given position on, or over all records if user is Nobody. The index must
// not change during the iteration.
func (x *Index) Walk(user User, from Position) iter.Seq2[Position, Record] {
	return func(yield func(Position, Record) bool) {
		if user == Nobody {
			for r := range x.From(from.Handle) {
				if !yield(Position{Handle: r.Handle}, r) {
					return
				}
			}
			return
		}
		for m := range x.membersOf(user, from) {
			for r := range x.recordsOf(m) {
				if r.User == user && !yield(Position{r.Group, r.Handle}, r) {
					return
				}
			}
		}
	}
}

// membersOf iterates over the entries of the index by user that may be the given user's, from a position on.
func (x *Index) membersOf(user User, from Position) iter.Seq[member] {
	return func(yield func(member) bool) {
		for m := range asSet(&x.members).from(member{user[0]&^groupMask | uint64(from.Group), from.Handle}) {
			if (m.user^user[0])&^groupMask != 0 || !yield(m) {
				return
			}
		}
	}
}

// Size returns how many records a whole Walk for the user would visit, but stops counting once there are more than
// limit. It compares only 54 bits of the user's hash.
func (x *Index) Size(user User, limit int) (n int) {
	if user == Nobody {
		return x.records.len
	}
	for range x.membersOf(user, Position{}) {
		n++
		if n > limit {
			break
		}
	}
	return n
}

// Frozen returns a read-only copy of the index for lookups, which later changes of x do not affect. The two share
// their records, so it is quick. The copy has no counts.
func (x *Index) Frozen() Index {
	return Index{
		Pass:    x.Pass,
		records: setData[Record](asSet(&x.records).frozen()),
		members: setData[member](asSet(&x.members).frozen()),
		revokes: x.revokes,
		spared:  setData[spared](asSet(&x.spared).frozen()),
	}
}
