package session

import (
	"cmp"
	"iter"

	"holdfast/fsm/session/scan"
)

// Fence drops late writes to a key that name a user. With Nobody, it drops every write that would create the key.
type Fence struct {
	ID
	User  User
	Until int64
	DB    uint16 // 0 to 255, or AnyDatabase

	// Fences from before cluster version 4 have none of the following.

	Dormant  bool   // User was replaced by another user, so it drops nothing until that one's session ends
	Readable bool   // the session's value named User, so a value that cannot be read may do so too
	Marked   bool   // the session's value had a mark, which a late write has too
	Blind    bool   // a trial has withheld the marks that tell a login from a late write, so it never drops one
	Since    uint64 // marks from this one on were given after the session had ended
}

// AnyDatabase is the DB of a Fence that holds in all databases.
const AnyDatabase = 256

// Write is a change of a key, as a fence sees it.
type Write struct {
	Was, User  User // before and after
	Creates    bool
	Unreadable bool
	Stray      bool      // the value is of a kind that is no session unless the application names its user
	Mark       scan.Mark // the zero value under NoMarks
	MayLogIn   bool      // the rule is MarkLogin, and the command is one with which frameworks save
}

// Cause says why a write is dropped.
type Cause uint8

const (
	Passes     Cause = iota
	Late             // it names a user who has left the key
	Unreadable       // it may do so
	Recreates        // it creates a key that a fence against Nobody guards
	Blocked          // it names a user whose new sessions are blocked
)

func (c Cause) String() string {
	return [...]string{"passes", "late", "unreadable", "recreates", "blocked"}[c]
}

// Stops returns why the fence drops a write. A request saves what it has read, so the mark tells whether it began before
// or after the session ended: an older mark is late, and a newer one is not. No mark is late unless the session had one.
func (f Fence) Stops(w Write) Cause {
	switch {
	case w.Stray && f.Readable:
		return Passes
	case f.User == Nobody && w.Creates:
		return Recreates
	case f.User == Nobody || f.Dormant || f.User == w.Was:
		return Passes
	case w.Mark.Number != 0 && w.Mark.Number >= f.Since:
		return Passes
	case w.Mark.Number == 0 && w.Mark.Readable && f.Marked && w.MayLogIn:
		return Passes
	case f.User == w.User:
		return Late
	case f.Readable && w.Unreadable:
		return Unreadable
	}
	return Passes
}

func (f Fence) lead() uint64 { return uint64(f.Handle) }
func (f Fence) compare(b Fence) int {
	if f.ID != b.ID {
		return f.ID.compare(b.ID)
	}
	return cmp.Or(cmp.Compare(f.DB, b.DB), f.User.compare(b.User))
}

type timedFence Fence

func (f timedFence) lead() uint64 { return uint64(f.Until) }
func (f timedFence) compare(b timedFence) int {
	if f.Until != b.Until {
		return cmp.Compare(f.Until, b.Until)
	}
	return Fence(f).compare(Fence(b))
}

// Fences holds the fences of all databases. They belong to a database's number, as late writers do, and so outlast
// FLUSHDB and SWAPDB. The zero value is empty.
type Fences struct {
	byKey  setData[Fence]
	byTime setData[timedFence] // derived

	dormant, extended int // how many are dormant, and how many have a Since
}

// Len counts the fences, including those that Reap has yet to remove.
func (f *Fences) Len() int { return f.byKey.len }

// Active is Len without the dormant ones.
func (f *Fences) Active() int { return f.Len() - f.dormant }

// Bytes estimates their memory.
func (f *Fences) Bytes() int { return f.Len()*fenceBytes + f.extended*extensionBytes }

// Add sets a fence, or renews it.
func (f *Fences) Add(added Fence, undo Undo) {
	old, replaced := f.put(added)
	undo(func() {
		f.delete(added)
		if replaced {
			f.put(old)
		}
	})
}

// Lift removes a fence that Of or From has returned.
func (f *Fences) Lift(old Fence, undo Undo) {
	f.delete(old)
	undo(func() { f.put(old) })
}

func (f *Fences) put(added Fence) (old Fence, replaced bool) {
	old, replaced = asSet(&f.byKey).put(added)
	if replaced {
		asSet(&f.byTime).delete(timedFence(old))
		f.count(old, -1)
	}
	asSet(&f.byTime).put(timedFence(added))
	f.count(added, 1)
	return old, replaced
}

func (f *Fences) delete(old Fence) {
	asSet(&f.byKey).delete(old)
	asSet(&f.byTime).delete(timedFence(old))
	f.count(old, -1)
}

func (f *Fences) count(one Fence, n int) {
	if one.Dormant {
		f.dormant += n
	}
	if one.Since != 0 {
		f.extended += n
	}
}

// From visits the fences in the order of their handles. They must not change meanwhile.
func (f *Fences) From(h Handle) iter.Seq[Fence] {
	return asSet(&f.byKey).from(Fence{ID: ID{Handle: h}})
}

// Of returns the fences of a key that have not ended, in the order of their users.
func (f *Fences) Of(db int, id ID, now int64) (all []Fence) {
	for found := range asSet(&f.byKey).from(Fence{ID: id, DB: uint16(db)}) {
		if found.ID != id || int(found.DB) != db {
			break
		}
		if found.Until > now {
			all = append(all, found)
		}
	}
	return all
}

// Any reports whether a key may have a fence that holds.
func (f *Fences) Any(db int, id ID) bool {
	for found := range asSet(&f.byKey).from(Fence{ID: id, DB: uint16(db)}) {
		return found.ID == id && int(found.DB) == db
	}
	return false
}

// Holds reports whether a key has a fence against a user.
func (f *Fences) Holds(db int, id ID, user User, now int64) bool {
	found, ok := asSet(&f.byKey).get(Fence{ID: id, DB: uint16(db), User: user})
	return ok && found.Until > now
}

// Next returns when the first fence ends.
func (f *Fences) Next() (at int64, ok bool) {
	first, ok := asSet(&f.byTime).first()
	return first.Until, ok
}

// Reap removes at most so many fences that have ended. It cannot be undone.
func (f *Fences) Reap(now int64, most int) {
	for range most {
		first, ok := asSet(&f.byTime).first()
		if !ok || first.Until > now {
			return
		}
		f.delete(Fence(first))
	}
}
