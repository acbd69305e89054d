package endings

import (
	"iter"
	"slices"

	"holdfast/fsm/session"
)

// Deletions holds the entries of sessions that applications have just deleted, until it is known whether each was a
// logout or a change of id. The zero value is empty.
//
// A framework changes a session's id by deleting the old key and writing a new one, in either order. A deletion is
// therefore a change of id if the same user logs in on another key of the same application within Window of it. Each
// login explains one deletion, so that ending a user's other sessions at a login remains visible.
type Deletions struct{ held []deletion }

type deletion struct {
	Entry
	due       int64          // when the entry is final, on the clock that is never set back
	successor session.Handle // the session's new key, if the Cause is NewID
}

// Window is the longest time between the two steps of a change of id, in milliseconds. It covers a slow request, and is
// too short for a person to log out and in again.
const Window = 2000

const maxDeletions = 1024 // bounds the search at each login

// Hold adds the entry of a deleted session, unless too many are held.
func (d *Deletions) Hold(e Entry, now int64, undo session.Undo) bool {
	if len(d.held) == maxDeletions {
		return false
	}
	d.held = append(d.held, deletion{Entry: e, due: now + Window})
	undo(func() { d.held = d.held[:len(d.held)-1] })
	return true
}

// SawLogin gives the cause NewID to the latest deletion that a user's login on a key explains, if there is one.
func (d *Deletions) SawLogin(user session.User, key session.Handle, db uint8, app string, undo session.Undo) {
	found := -1
	for i := range d.held {
		switch held := &d.held[i]; {
		case held.User != user[0] || held.DB != db || held.App != app:
		case held.Cause == NewID && held.successor == key:
			return
		case held.Cause == Logout && held.Handle != key:
			found = i
		}
	}
	if found >= 0 {
		d.held[found].Cause, d.held[found].successor = NewID, key
		undo(func() { d.held[found].Cause, d.held[found].successor = Logout, 0 })
	}
}

// Next returns when the oldest entry is final, on the clock that is never set back, or false if none is held.
func (d *Deletions) Next() (int64, bool) {
	if len(d.held) == 0 {
		return 0, false
	}
	return d.held[0].due, true
}

// Release removes the entries that are final at the time now, and passes them to final. It cannot be rolled back.
func (d *Deletions) Release(now int64, final func(Entry)) {
	for len(d.held) > 0 && d.held[0].due <= now {
		final(d.held[0].Entry)
		d.held = d.held[1:]
	}
	if len(d.held) == 0 {
		d.held = nil
	}
}

// Find iterates over the entries that a query selects, the last added first.
func (d *Deletions) Find(q Query) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for _, held := range slices.Backward(d.held) {
			if q.selects(held.User, held.Handle) && !yield(held.Entry) {
				return
			}
		}
	}
}

// Clone returns an independent copy.
func (d *Deletions) Clone() Deletions { return Deletions{slices.Clone(d.held)} }
