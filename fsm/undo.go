package fsm

import (
	"iter"

	"holdfast/fsm/session"
)

// Undo recovers the keys that a mistake has removed: a flush, or a Removal. It holds a snapshot from before the mistake,
// and observes a machine that replays the log, to learn what has become of each key since.
//
// A logout or a revoke after the mistake found no session to end, so the replaying machine does not show its effect. The
// Undo therefore keeps the keys in a second machine, the shadow, in which the mistake does not happen and nothing is
// flushed or evicted. It runs the commands for strings, hashes and sessions there too (undo_shadow.go). Commands for
// other types are left out, because a pop that found nothing after the mistake must not remove an element.
//
// A key returns if the mistake has removed it, the shadow still has it, and no client has changed it since.
type Undo struct {
	m, shadow *Machine
	snapshot  *Snapshot
	indexes   []session.Index // each database's session index as of the snapshot

	mistake  Removal // the zero value stands for the first flush
	next     uint64  // the index of the first entry with a command after the snapshot
	began    uint64  // the index of the mistake's first entry; 0 until that has run
	inError  bool    // the running command is part of the mistake
	earlier  map[dbKey]change
	changed  map[dbKey]bool // the keys that clients have changed since the mistake began, or had removed before
	removals removals

	late map[dbKey]bool // nil before Watch; see Late
}

type dbKey struct {
	db  int
	key string
}

// change describes the last change of a key before an Undo's mistake.
type change struct {
	index   uint64
	byStore bool // see Machine.signalModifiedByStore
}

// BeginUndo returns an Undo that starts from the current state. It takes back the given mistake or, if that is the zero
// value, the next flush. It replaces the machine's OnChange, and from then on the machine must be used only for applying
// entries.
func (m *Machine) BeginUndo(mistake Removal) *Undo {
	u := &Undo{m: m, snapshot: m.Snapshot(), mistake: mistake, earlier: map[dbKey]change{}}
	for _, d := range m.dbs {
		u.indexes = append(u.indexes, d.sessions.Clone())
	}
	u.shadow = u.newShadow()
	m.undo = u
	m.OnChange = func(db int, key []byte) { u.noteChange(dbKey{db, string(key)}) }
	return u
}

func (u *Undo) noteChange(k dbKey) {
	switch {
	case u.began == 0:
		u.earlier[k] = change{u.m.index, u.m.changesByStore}
	case !u.inError && !u.m.changesByStore: // the shadow expires keys and ends sessions by itself
		u.changed[k] = true
	}
}

// begin notes that the mistake is about to remove its first keys.
func (u *Undo) begin() {
	if u.began != 0 {
		return
	}
	u.began, u.changed = u.m.index, map[dbKey]bool{}
	u.m.rollback.add(func() { u.began, u.changed = 0, nil })
	for k := range u.earlier {
		if lacks(u.m, k) {
			u.changed[k] = true
		}
	}
}

func (u *Undo) noteFlush(db int) {
	if u.mistake.First == 0 && (u.began == 0 || u.began == u.m.index) {
		u.begin()
		return
	}
	u.m.dbs[db].keys.walk(0, func(s *slot) bool {
		u.noteChange(dbKey{db, string(s.keyBytes())})
		return true
	})
}

func slotIn(m *Machine, k dbKey) slot {
	key := []byte(k.key)
	return m.lookInto(k.db).keys.get(hashOf(key), key)
}

func lacks(m *Machine, k dbKey) bool {
	s := slotIn(m, k)
	return s.missing()
}

// original returns a key's slot in the Undo's snapshot.
func (u *Undo) original(k dbKey) slot {
	if k.db >= len(u.snapshot.dbs) {
		return slot{}
	}
	key := []byte(k.key)
	return u.snapshot.dbs[k.db].get(hashOf(key), key)
}

// isOlder reports whether a key was last changed after the snapshot and before the mistake's first entry. Such a key
// returns with the snapshot's value, because that is the time which the operator has named.
func (u *Undo) isOlder(k dbKey) bool {
	last, ok := u.earlier[k]
	return ok && last.index != u.began
}

// isGone reports whether a key of the snapshot would have been removed without the mistake, other than by its deadline.
func (u *Undo) isGone(k dbKey, was *slot) bool {
	hasExpired := was.deadline != 0 && was.deadline <= u.m.clock
	return !was.missing() && !hasExpired && lacks(u.shadow, k)
}

// Ended reports whether a key of the snapshot held a login that has ended other than by the mistake, a flush or an eviction.
func (u *Undo) Ended(db int, key []byte) bool {
	k := dbKey{db, string(key)}
	was := u.original(k)
	if was.missing() {
		return false
	}
	before, _ := u.indexes[db].Get(idOf(&was))
	if u.isGone(k, &was) {
		return before.User != session.Nobody || before.Unreadable
	}
	after, isIndexed := u.shadow.dbs[db].sessions.Get(before.ID)
	return before.User != session.Nobody && isIndexed && after.User != before.User
}

// Superseded reports whether a key must not return, because it was written, deleted or revoked other than by the mistake.
func (u *Undo) Superseded(db int, key []byte) bool {
	k := dbKey{db, string(key)}
	was := u.original(k)
	last, isChanged := u.earlier[k]
	switch {
	case u.changed[k], u.isGone(k, &was):
		return true
	case u.began == 0 && isChanged && !last.byStore && lacks(u.m, k):
		return true
	}
	return u.isOlder(k) && u.Ended(db, key)
}

// Original iterates over the function libraries and the keys of the state at BeginUndo, apart from the sessions that were
// revoked by then. A session comes with its index record.
func (u *Undo) Original() iter.Seq[DumpedKey] { return u.keys(u.dumpOriginal) }

// All is like Original, but has each key as it would be without the mistake. It includes superseded keys. Call All,
// Superseded and Ended only between the entries of the replay.
func (u *Undo) All() iter.Seq[DumpedKey] {
	return func(yield func(DumpedKey) bool) {
		for key := range u.keys(u.dumpLatest) {
			if !yield(key) {
				return
			}
		}
		more := u.began != 0
		for db, d := range u.shadow.dbs {
			// Add the keys that only the shadow has: those written in the mistake's own entry, or by a RENAME that has
			// succeeded only there.
			d.keys.walk(0, func(s *slot) bool {
				k := dbKey{db, s.key()}
				if was := u.original(k); more && was.missing() && !u.isOlder(k) && !u.changed[k] {
					more = yield(dumpSession(db, s, &d.sessions, u.shadow.setBack))
				}
				return more
			})
		}
	}
}

func (u *Undo) keys(dump func(db int, s *slot) DumpedKey) iter.Seq[DumpedKey] {
	return func(yield func(DumpedKey) bool) {
		more := u.snapshot.libraries(yield)
		u.advance()
		for db, keys := range u.snapshot.dbs {
			keys.walk(0, func(s *slot) bool {
				more = more && (isRevoked(&u.indexes[db], s) || yield(dump(db, s)))
				return more
			})
		}
	}
}

func (u *Undo) dumpOriginal(db int, s *slot) DumpedKey {
	return dumpSession(db, s, &u.indexes[db], u.snapshot.steady-u.snapshot.clock)
}

func (u *Undo) dumpLatest(db int, s *slot) DumpedKey {
	k := dbKey{db, s.key()}
	if is := slotIn(u.shadow, k); !is.missing() && !u.isOlder(k) {
		return dumpSession(db, &is, &u.shadow.dbs[db].sessions, u.shadow.setBack)
	}
	return u.dumpOriginal(db, s)
}

// dumpSession returns a key for export, with its index record if it has one. setBack converts slot.used from the steady
// clock to the log's clock: see state.steady.
func dumpSession(db int, s *slot, index *session.Index, setBack Millis) DumpedKey {
	key := dumpSlot(db, s)
	if records, _, _, _ := index.Counts(); records == 0 {
		return key
	}
	if record, indexed := index.Get(idOf(s)); indexed {
		seen := max(0, int64(s.used)*1000-int64(setBack))
		key.Record = session.Past{Record: record, Seen: seen}.Encode()
	}
	return key
}

// FencingToken returns the last fencing token of the replay so far, for the option UNDO of SESSION RESTORE.
func (u *Undo) FencingToken() uint64 { return u.m.sessions.lastFencingToken }

// Watch begins to collect the keys for Late. Call it when the import begins.
func (u *Undo) Watch() { u.late = map[dbKey]bool{} }

// Late iterates over the keys that were deleted or revoked since Watch while they were missing. If the import has written
// such a key, it has done so afterwards, and has revived it.
func (u *Undo) Late() iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for k, wasMissing := range u.late {
			if wasMissing && !yield(k.db, k.key) {
				return
			}
		}
	}
}
