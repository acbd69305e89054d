package session

import (
	"cmp"
	"iter"
	"slices"
)

// origin says that the session of a key has passed from User to its present user without a logout, and still holds the id
// of User, as in an impersonation. A revoke of User ends it.
type origin struct {
	ID
	User User
}

func (o origin) lead() uint64         { return uint64(o.Handle) }
func (o origin) compare(b origin) int { return cmp.Or(o.ID.compare(b.ID), o.User.compare(b.User)) }

// heir is an origin in the order of the users.
type heir origin

func (h heir) lead() uint64       { return h.User[0] }
func (h heir) compare(b heir) int { return cmp.Or(h.User.compare(b.User), h.ID.compare(b.ID)) }

// MaxOrigins limits the origins of one session.
const MaxOrigins = 16

// Origins returns the users from whom a key's session has passed to its present user, and whose ids it holds, in order.
func (x *Index) Origins(id ID) (users []User) {
	for o := range asSet(&x.origins).from(origin{ID: id}) {
		if o.ID != id {
			break
		}
		users = append(users, o.User)
	}
	return users
}

// Heirs iterates over the records that have a user among their Origins. The index must not change during the iteration.
func (x *Index) Heirs(user User) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for h := range asSet(&x.heirs).from(heir{User: user}) {
			r, _ := x.Get(h.ID)
			if h.User != user || !yield(r) {
				return
			}
		}
	}
}

// SetOrigins replaces the Origins of a key. Delete removes them with the key's record.
func (x *Index) SetOrigins(id ID, users []User, undo Undo) {
	old := x.Origins(id)
	if slices.Equal(old, users) {
		return
	}
	x.replaceOrigins(id, old, users)
	undo(func() { x.replaceOrigins(id, users, old) })
}

func (x *Index) replaceOrigins(id ID, old, now []User) {
	for _, user := range old {
		asSet(&x.origins).delete(origin{id, user})
		asSet(&x.heirs).delete(heir{id, user})
	}
	for _, user := range now {
		asSet(&x.origins).put(origin{id, user})
		asSet(&x.heirs).put(heir{id, user})
	}
}
