package session

import (
	"cmp"
	"iter"

	"holdfast/fsm/session/scan"
)

// Fence is a tombstone for an ended session: until the time Until, it drops late writes that would make the key name
// User again. If User is Nobody (FENCE ...,all), it drops every write that would create the key.
//
// A web framework reads a session when an HTTP request starts, and saves all of it when the request ends. A request
// that is in flight during a logout or a revoke would therefore log the user back in. Under the policy FENCE, package
// fsm prevents that by setting a fence when a key stops naming a user. It lets a write to a fenced key run on a
// copy-on-write value, scans the result for its user, and asks Stops. If the write is late, it puts the old value back.
//
// A real new login on the same session id names that user too. To tell the two apart, the store adds a Mark to each login,
// which a late write carries back and a new login lacks. So under MarkLogin a write without a mark always passes. That
// protects nothing if the application loses marks, or its values cannot take one (scan.Scanner.WithMark). Under MarkLogout
// and NoMarks, a write without a mark is therefore dropped, which is safe only if logins take a new id. The invariants are:
//
//  1. A fence is set by the same log entry that ends the session, and is replicated state. No write can slip in
//     between, and the fence survives a failover. The application's own TTL, eviction and flushes set no fence.
//  2. A fence takes the next fencing token as its Since, and every later token is greater, even while the clock stands
//     still. A write whose mark has a token of at least Since stems from a later login, and passes. A token above the
//     counter was forged or imported, and counts as the oldest.
//  3. A value that names nobody has its mark replaced by LoggedOut. Otherwise the next login would inherit it and be
//     dropped. Under MarkLogout, such a value on a fenced key gets that mark in any case.
//  4. A dropped write gets its usual reply, but its value is not stored, and no keyspace event or WATCH reports it.
//  5. An unreadable value never counts as a logout. It is treated as if it named the fenced user (Readable).
//  6. If a dropped write had no mark, it may have been a login. fsm then ends the session that the key holds, if that is
//     anonymous or its own login had no mark (Unmarked). The next attempt gets a new id, instead of failing until
//     the fence expires.
//  7. When one user replaces another on a key, the replaced user gets a Dormant fence, which takes effect if the new
//     user's session ends before that fence expires, and then takes the Since and Until of the new user's fence.
//     Switching back is allowed, but a write from before the switch cannot undo the logout.
//  8. An application's own deletion may be half of a change of id, so its fence guards only its key. A Final fence also
//     drops the session's mark on every other key.
//
// A trial (dry run, Rule.Observes) only records what its fences would drop, and writes no marks: see Blind. The fsm
// side is in session_fences.go, session_marks.go and session_descent.go. TestGeneratedBehaviours, TestSessionModel and
// TestLateWriteLeavesNoTrace guard these rules. See docs/internals/keyspace.md#fences.
type Fence struct {
	ID
	User  User
	Until int64
	DB    uint16 // the key's database: 0 to 255, or AnyDatabase

	// The remaining fields are zero in fences that were set before cluster version 4.

	Dormant  bool // a second user has replaced User; the fence drops nothing until the second user's session ends
	Readable bool // User was found in the session's value, not set by SESSION SETUSER, so an unreadable value may name User
	Marked   bool // the session's value had a fencing token, so a late write carries one too
	Blind    bool // the fence never drops a write, because a trial (dry run) withheld the fencing tokens that it needs

	// Evictable means that the policy ANONYMOUS could have evicted the session, which would have left no fence. The fence
	// may therefore be evicted too. It is false before cluster version 8.
	Evictable bool

	Final bool // the store has ended the session, and not its application; false before cluster version 9

	Since uint64 // the fence's own fencing token; tokens from this one on were issued after the session ended
	Began int64  // the login of a session that had a Mark, for its next id; otherwise 0
}

// AnyDatabase is the DB of a Fence that applies in all databases.
const AnyDatabase = 256

// Write describes a write to a key, with the facts that Fence.Stops needs.
type Write struct {
	Was, User  User // the key's user before and after the write
	Creates    bool
	Unreadable bool
	Stray      bool      // the written value is of a kind that frameworks do not store as a session: see scan.Stray
	Mark       scan.Mark // the fencing token in the written value; the zero value under NoMarks
	MayLogIn   bool      // the rule is MarkLogin, and the command is one with which frameworks save sessions
	IsNew      bool      // the value's Mark, or its lack of one, shows that it stems from no ended session; false before cluster version 9
}

// Cause says why a write is dropped, or is Passes if it is not.
type Cause uint8

const (
	Passes     Cause = iota
	Late             // the write names a user whose session on the key has ended
	Unreadable       // the written value is unreadable, and may name a user whose session has ended
	Recreates        // the write creates a key that has a fence against Nobody
	Blocked          // the write names a user whose new sessions are blocked
)

func (c Cause) String() string {
	return [...]string{"passes", "late", "unreadable", "recreates", "blocked"}[c]
}

// Stops returns why the fence drops a write, or Passes. An application saves the fencing token that it has read, so a
// token of at least Since shows that the write is not late. A write without a token also passes if w.MayLogIn is set
// and the ended session had a token, because a late write would carry that token.
func (f Fence) Stops(w Write) Cause {
	switch {
	case w.Stray && f.Readable:
		return Passes
	case f.User == Nobody && w.Creates:
		return Recreates
	case f.User == Nobody || f.Dormant || f.User == w.Was:
		return Passes
	case w.IsNew || w.Mark.Number != 0 && w.Mark.Number >= f.Since:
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

// Fences holds the fences of all databases. A fence belongs to a database number, which is what a late write addresses,
// and so outlasts FLUSHDB and SWAPDB. The zero value is empty.
type Fences struct {
	byKey setData[Fence]

	// Each fence of byKey is in one of these two sets, which are ordered by Until.
	kept, evictable setData[timedFence]

	dormant, final int // number of fences that are Dormant, and Final
	extended       int // number of fences with a Since, plus those with a Began
}

// Len returns the number of fences, including expired ones that Reap has yet to remove.
func (f *Fences) Len() int { return f.byKey.len }

// Active is like Len, but does not count dormant fences.
func (f *Fences) Active() int { return f.Len() - f.dormant }

// HasFinal reports whether any fence is Final.
func (f *Fences) HasFinal() bool { return f.final > 0 }

// Bytes returns the memory that the fences count for against maxmemory.
func (f *Fences) Bytes() int { return f.Len()*fenceBytes + f.extended*extensionBytes }

// EvictableBytes returns the part of Bytes that is due to Evictable fences.
func (f *Fences) EvictableBytes() int { return f.evictable.len * (fenceBytes + extensionBytes) }

// Add sets a fence. It replaces any fence with the same key, database and user.
func (f *Fences) Add(added Fence, undo Undo) {
	old, replaced := f.put(added)
	undo(func() {
		f.delete(added)
		if replaced {
			f.put(old)
		}
	})
}

// Save passes undo a single inverse for all later changes of the fences.
func (f *Fences) Save(undo Undo) {
	saved := *f
	saved.byKey = asSet(&f.byKey).saved()
	saved.kept = asSet(&f.kept).saved()
	saved.evictable = asSet(&f.evictable).saved()
	undo(func() { *f = saved })
}

// Lift removes a fence that Of or From has returned.
func (f *Fences) Lift(old Fence, undo Undo) {
	f.delete(old)
	undo(func() { f.put(old) })
}

func (f *Fences) put(added Fence) (old Fence, replaced bool) {
	old, replaced = asSet(&f.byKey).put(added)
	if replaced {
		asSet(f.byTime(old)).delete(timedFence(old))
		f.count(old, -1)
	}
	asSet(f.byTime(added)).put(timedFence(added))
	f.count(added, 1)
	return old, replaced
}

func (f *Fences) delete(old Fence) {
	asSet(&f.byKey).delete(old)
	asSet(f.byTime(old)).delete(timedFence(old))
	f.count(old, -1)
}

func (f *Fences) byTime(one Fence) *setData[timedFence] {
	if one.Evictable {
		return &f.evictable
	}
	return &f.kept
}

func (f *Fences) count(one Fence, n int) {
	if one.Dormant {
		f.dormant += n
	}
	if one.Since != 0 {
		f.extended += n
	}
	if one.Began != 0 {
		f.extended += n
	}
	if one.Final {
		f.final += n
	}
}

// From iterates over the fences in the order of their handles, starting at h. The fences must not change during the
// iteration.
func (f *Fences) From(h Handle) iter.Seq[Fence] {
	return asSet(&f.byKey).from(Fence{ID: ID{Handle: h}})
}

// Of returns the fences of a key that have not expired at now, in the order of their users.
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

// Any reports whether a key has any fence, even one that is dormant or has expired.
func (f *Fences) Any(db int, id ID) bool {
	for found := range asSet(&f.byKey).from(Fence{ID: id, DB: uint16(db)}) {
		return found.ID == id && int(found.DB) == db
	}
	return false
}

// Holds reports whether a key has a fence against the given user, and that fence has not expired at now.
func (f *Fences) Holds(db int, id ID, user User, now int64) bool {
	found, ok := asSet(&f.byKey).get(Fence{ID: id, DB: uint16(db), User: user})
	return ok && found.Until > now
}

// Next returns the earliest Until of all fences, or false if there are none.
func (f *Fences) Next() (at int64, ok bool) {
	first, ok := f.first()
	return first.Until, ok
}

// first returns the fence that expires first, or false if there are none.
func (f *Fences) first() (Fence, bool) {
	kept, hasKept := asSet(&f.kept).first()
	evictable, hasEvictable := asSet(&f.evictable).first()
	if hasEvictable && (!hasKept || evictable.compare(kept) < 0) {
		return Fence(evictable), true
	}
	return Fence(kept), hasKept
}

// Evict removes the Evictable fence that would expire first, and reports whether there was one.
func (f *Fences) Evict(undo Undo) bool {
	first, ok := asSet(&f.evictable).first()
	if ok {
		f.Lift(Fence(first), undo)
	}
	return ok
}

// Reap removes up to limit fences that have expired at now. It cannot be rolled back.
func (f *Fences) Reap(now int64, limit int) {
	for range limit {
		first, ok := f.first()
		if !ok || first.Until > now {
			return
		}
		f.delete(first)
	}
}
