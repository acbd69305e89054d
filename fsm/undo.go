package fsm

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// Undo recovers the keys that a FLUSHALL or FLUSHDB has deleted. It holds a snapshot from before the flush, and
// observes a machine that replays the log, to learn what has become of each key since.
//
// A logout or a revoke after the flush found no session to end, so the replaying machine does not show its effect. The
// Undo therefore keeps the strings and hashes in a second machine, the shadow, which is never flushed, and runs the
// commands for those keys there too. Keys of other types stay as they were in the snapshot, because a pop that found
// nothing after the flush must not remove an element from them.
type Undo struct {
	m        *Machine
	empty    func() *Machine // the function New; calling it directly would be an initialization cycle
	snapshot *Snapshot
	indexes  []session.Index // each database's session index as of the snapshot
	policies *policies       // the policies as of the snapshot
	jobs     []byte          // the encoded sessionJobs as of the snapshot

	entry   uint64
	pending []mirrored // commands of the log entry at index Undo.entry, kept for the shadow in case that entry also flushes

	shadow  *Machine // the machine without the flush; nil until the flush
	changed map[dbKey]bool
}

type dbKey struct {
	db  int
	key string
}

// mirrored is a command, with its context, that is to be repeated in an Undo's shadow machine.
type mirrored struct {
	tx   Tx
	args [][]byte
}

// BeginUndo returns an Undo that starts from the current state. It replaces the machine's OnChange, and from then on
// the machine must be used only for applying entries.
func (m *Machine) BeginUndo() *Undo {
	u := &Undo{m: m, empty: New, snapshot: m.Snapshot(), policies: m.policyList.Load(), jobs: m.jobs.encode()}
	for _, d := range m.dbs {
		u.indexes = append(u.indexes, d.sessions.Clone())
	}
	m.undo = u
	m.OnChange = func(db int, key []byte) {
		if u.shadow != nil {
			u.changed[dbKey{db, string(key)}] = true
		}
	}
	return u
}

// reportToUndo wraps the command's handler so that it reports each run to the machine's Undo, if there is one. It wraps
// only commands that can change a session.
func (c *Command) reportToUndo() {
	forKeys := c.Flags&Internal == 0 && slices.Contains([]string{"string", "hash", "generic"}, c.Group) && c.Keys != KeySpec{}
	forSessions := c.Name == "SEEN" || c.Flags&Write != 0 && (c.Container == "SESSION" || c.Container == "POLICY")
	if c.Run == nil || !forKeys && !forSessions {
		return
	}
	run := c.Run
	c.Run = func(tx *Tx, args [][]byte) (Reply, error) {
		if tx.m.undo == nil {
			return run(tx, args)
		}
		if !tx.lacksRoomFor(c) {
			tx.m.undo.noteCommand(tx, c, args)
			return run(tx, args)
		}
		reply, err := run(tx, args) // only its result shows whether a write at maxmemory is admitted
		if !errors.Is(err, errOOM) {
			tx.m.undo.noteCommand(tx, c, args)
		}
		return reply, err
	}
}

func (u *Undo) noteCommand(tx *Tx, c *Command, args [][]byte) {
	call := mirrored{Tx{command: c, db: tx.db, now: tx.now, rand: tx.rand, user: tx.user, version: tx.version, noTouch: tx.noTouch}, args}
	if u.shadow != nil {
		if u.concerns(call) {
			u.mirror(call)
		}
		return
	}
	if u.entry != u.m.index {
		u.entry, u.pending = u.m.index, nil
	}
	call.args = nil
	for _, arg := range args {
		call.args = append(call.args, bytes.Clone(arg))
	}
	u.pending = append(u.pending, call)
}

// noteFlush creates Undo.shadow, the machine that is never flushed, at the first FLUSHALL or FLUSHDB. It repeats there
// the earlier commands of the same log entry.
func (u *Undo) noteFlush() {
	if u.shadow != nil {
		return
	}
	u.shadow, u.changed = u.newShadow(), map[dbKey]bool{}
	u.m.rollback.add(func() { u.shadow = nil })
	if u.entry == u.m.index {
		for _, call := range u.pending {
			u.mirror(call)
		}
	}
}

// newShadow returns a shadow machine: it has those keys of the Undo's snapshot for which isShadowed is true, and the
// policies and fences as of the flush.
func (u *Undo) newShadow() *Machine {
	m, s := u.m, u.empty()
	s.version, s.clock, s.setBack = m.version, u.snapshot.clock, m.setBack
	s.resize(len(u.snapshot.dbs))
	for db, keys := range u.snapshot.dbs {
		s.dbs[db].sessions = u.indexes[db].Clone()
		keys.walk(0, func(k *slot) bool {
			if isShadowed(k) {
				s.dbs[db].put(sharedCopy(*k), s.epoch)
			}
			return true
		})
	}
	s.sessions.on = true
	s.historyLimits.Age = 0 // nobody reads the shadow's history
	s.sessions.lastFencingToken = m.sessions.lastFencingToken
	s.sessions.fences = m.sessions.fences.Clone()
	s.sessions.blocks = m.sessions.blocks.Clone()
	s.policyList.set(nil, u.policies)
	s.sessions.rules.set(nil, s.compileRules(*u.policies))
	s.jobs, _ = decodeSessionJobs(u.jobs)
	s.finishJobs() // the flush has left a running revoke nothing to end
	tx := Tx{m: s, now: s.clock}
	tx.setPolicies(m.policies())
	return s
}

// isShadowed reports whether a key belongs in an Undo's shadow machine: it can be a session, or is a Spring index set,
// which changes when a session ends.
func isShadowed(s *slot) bool { return mayBeSession(s) || strings.Contains(s.key(), springIndex) }

// sharedCopy returns a copy of a snapshot's slot that can be stored in another machine.
func sharedCopy(s slot) slot {
	s.shared = true
	if s.object.isBoxed { // a boxed object holds its accounted memory and heap position, so two machines cannot share it
		s.object = s.object.clone()
	}
	return s
}

// concerns reports whether a command must be repeated in Undo.shadow, the machine that is never flushed, because it is
// about sessions or names a key that the shadow holds. Skipping other commands keeps unrelated keys, such as an
// application's cache, out of the shadow.
func (u *Undo) concerns(call mirrored) bool {
	s, db := u.shadow, call.tx.db
	concerned := call.tx.command.Group == "server"
	call.tx.command.KeysIn(call.args, func(key []byte, _ KeyRange) {
		held := s.lookInto(db).keys.get(hashOf(key), key)
		concerned = concerned || !held.missing() || s.ruleOf(view(key)) != nil
	})
	return concerned
}

// mirror repeats a command in Undo.shadow, the machine that is never flushed. It applies no work limits: the original
// command found no keys after the flush and so stayed far below the limits, and its repetition must not fail.
func (u *Undo) mirror(call mirrored) {
	u.advance()
	call.tx.m = u.shadow
	call.tx.handle(call.tx.command, call.args)
}

// advance moves the clock of Undo.shadow, the machine that is never flushed, to that of the replaying machine, and does
// the expiries and session maintenance that fall due in between. The log has no entries that would trigger them,
// because the flush had deleted those keys.
func (u *Undo) advance() {
	m, s := u.m, u.shadow
	s.version = m.version
	s.resize(max(len(s.dbs), len(m.dbs)))
	for s.passRuns() {
		s.stepPass()
	}
	for next, due := s.NextDeadline(); due && next <= m.clock; next, due = s.NextDeadline() {
		s.clock = max(s.clock, next)
		s.maintainHistory()
		s.reap(reapBudget)
		s.finishJobs()
	}
	s.clock, s.setBack = m.clock, m.setBack
}

// Superseded reports whether a key must not be restored, because it was written, deleted or revoked since the flush.
func (u *Undo) Superseded(db int, key []byte) bool {
	if u.shadow == nil {
		return false
	}
	if u.changed[dbKey{db, string(key)}] {
		return true
	}
	was, is := u.slots(db, key)
	expired := was.deadline != 0 && was.deadline <= u.m.clock
	return !was.missing() && is.missing() && !expired
}

// slots returns a key's slot in the Undo's snapshot, and its slot as it would be now without the flush. The shadow
// machine must exist.
func (u *Undo) slots(db int, key []byte) (was, is slot) {
	hash := hashOf(key)
	if db < len(u.snapshot.dbs) {
		was = u.snapshot.dbs[db].get(hash, key)
	}
	if db >= len(u.shadow.dbs) || !was.missing() && !isShadowed(&was) {
		return was, was
	}
	return was, u.shadow.dbs[db].keys.get(hash, key)
}

// All iterates over the function libraries and the keys of the state at BeginUndo, including superseded keys but not
// sessions that were revoked by then. Each key is as it would be without the flush, and a session comes with its index
// record. Call All and Superseded only after the replay has ended.
func (u *Undo) All() iter.Seq[DumpedKey] {
	return func(yield func(DumpedKey) bool) {
		more := u.snapshot.libraries(yield)
		if u.shadow != nil {
			u.advance()
		}
		for db, keys := range u.snapshot.dbs {
			keys.walk(0, func(s *slot) bool {
				more = more && (isRevoked(&u.indexes[db], s) || yield(u.latest(db, s)))
				return more
			})
		}
		if u.shadow == nil {
			return
		}
		for db, d := range u.shadow.dbs {
			// Add the keys that the shadow machine has but the Undo's snapshot lacks: those written before the flush in
			// the same log entry, or by a RENAME that succeeded only in the shadow, where its source key was not
			// flushed.
			d.keys.walk(0, func(s *slot) bool {
				if was, _ := u.slots(db, s.keyBytes()); was.missing() && !u.Superseded(db, s.keyBytes()) {
					more = more && yield(dumpSession(db, s, &d.sessions, u.shadow.setBack))
				}
				return more
			})
		}
	}
}

// latest returns a key of the Undo's snapshot for export: the shadow machine's version if it has one, and otherwise s.
func (u *Undo) latest(db int, s *slot) DumpedKey {
	if u.shadow != nil && isShadowed(s) {
		if _, is := u.slots(db, s.keyBytes()); !is.missing() {
			return dumpSession(db, &is, &u.shadow.dbs[db].sessions, u.shadow.setBack)
		}
	}
	return dumpSession(db, s, &u.indexes[db], u.snapshot.steady-u.snapshot.clock)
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
