package session

import "cmp"

// Fence drops late writes to a key that name a user. With Nobody, it drops every write that would create the key.
type Fence struct {
	ID
	User  User
	Until int64
	DB    uint8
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
	byKey  set[Fence]
	byTime set[timedFence] // derived
}

// Len counts the fences, including those that Reap has yet to remove.
func (f *Fences) Len() int { return f.byKey.len }

// Bytes estimates their memory.
func (f *Fences) Bytes() int { return f.Len() * fenceBytes }

// Add sets a fence, or renews it.
func (f *Fences) Add(added Fence, undo Undo) {
	old, replaced := f.put(added)
	undo(func() {
		if f.delete(added); replaced {
			f.put(old)
		}
	})
}

func (f *Fences) put(added Fence) (old Fence, replaced bool) {
	if old, replaced = f.byKey.put(added); replaced {
		f.byTime.delete(timedFence(old))
	}
	f.byTime.put(timedFence(added))
	return old, replaced
}

func (f *Fences) delete(old Fence) {
	f.byKey.delete(old)
	f.byTime.delete(timedFence(old))
}

// Any reports whether a key may have a fence that holds.
func (f *Fences) Any(db int, id ID) bool {
	for found := range f.byKey.from(Fence{ID: id, DB: uint8(db)}) {
		return found.ID == id && int(found.DB) == db
	}
	return false
}

// Holds reports whether a key has a fence against a user.
func (f *Fences) Holds(db int, id ID, user User, now int64) bool {
	found, ok := f.byKey.get(Fence{ID: id, DB: uint8(db), User: user})
	return ok && found.Until > now
}

// Next returns when the first fence ends.
func (f *Fences) Next() (at int64, ok bool) {
	first, ok := f.byTime.first()
	return first.Until, ok
}

// Reap removes at most so many fences that have ended. It cannot be undone.
func (f *Fences) Reap(now int64, most int) {
	for range most {
		first, ok := f.byTime.first()
		if !ok || first.Until > now {
			return
		}
		f.delete(Fence(first))
	}
}
