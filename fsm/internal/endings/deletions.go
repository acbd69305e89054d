package endings

import (
	"iter"
	"slices"

	"holdfast/fsm/session"
)

// Deletions holds the entries of sessions that applications have just deleted, until it is known whether each was a
// logout or a change of id. The zero value is empty.
//
// A framework changes a session's id by deleting the old key and writing a new one, in either order. If the new value has the
// old one's mark, the deletion is a NewID. Otherwise it is a Logout, with MayBeNewID if the same user logs in on another key
// of the same application within Window of it. Each login explains one deletion, so that ending a user's other sessions at a
// login remains visible.
type Deletions struct {
	held        []deletion
	successions []succession // elements are never modified
}

type deletion struct {
	Entry
	due       int64          // when the entry is final, on the clock that is never set back
	successor session.Handle // the key whose login explains the deletion, or 0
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

// SawLogin sets MayBeNewID for the latest deletion that a user's login on a key may explain, if there is one.
func (d *Deletions) SawLogin(user session.User, key session.Handle, db uint8, app string, undo session.Undo) {
	i := d.explainedBy(user, key, db, app)
	if i >= 0 {
		d.explain(i, Logout, key, undo)
	}
}

// SawLoginV8 is SawLogin before cluster version 9, which takes the guess for a fact.
func (d *Deletions) SawLoginV8(user session.User, key session.Handle, db uint8, app string, undo session.Undo) {
	i := d.explainedBy(user, key, db, app)
	if i >= 0 {
		d.explain(i, NewID, key, undo)
	}
}

// explainedBy returns the index of the deletion for SawLogin, or -1.
func (d *Deletions) explainedBy(user session.User, key session.Handle, db uint8, app string) int {
	found := -1
	for i := range d.held {
		switch held := &d.held[i]; {
		case held.User != user[0] || held.DB != db || held.App != app:
		case held.successor == key:
			return -1
		case held.successor == 0 && held.Handle != key:
			found = i
		}
	}
	return found
}

// SawContinuation gives the cause NewID to the deletion of a session's old key, and reports whether it holds that deletion.
func (d *Deletions) SawContinuation(s Succession, undo session.Undo) bool {
	for i, held := range slices.Backward(d.held) {
		if held.Handle == s.From && held.User == s.User && held.DB == s.DB {
			d.explain(i, NewID, s.To, undo)
			return true
		}
	}
	return false
}

// explain gives a deletion its successor, and with it the cause NewID, or the cause Logout with MayBeNewID.
func (d *Deletions) explain(i int, cause Cause, successor session.Handle, undo session.Undo) {
	held, earlier := &d.held[i], d.held[i]
	held.Cause, held.MayBeNewID, held.successor = cause, cause == Logout, successor
	undo(func() { d.held[i] = earlier })
}

// Next returns when Release next has work to do, on the clock that is never set back, or false if it has none.
func (d *Deletions) Next() (next int64, exists bool) {
	if len(d.successions) > 0 {
		next, exists = d.successions[0].due, true
	}
	if len(d.held) > 0 && (!exists || d.held[0].due < next) {
		return d.held[0].due, true
	}
	return next, exists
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
	d.forgetSuccessions(now)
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
func (d *Deletions) Clone() Deletions {
	return Deletions{slices.Clone(d.held), slices.Clone(d.successions)}
}
