package fsm

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// Undo knows the keys of one state, and what has become of them since the next flush. It watches a machine that replays the log.
//
// A logout or a revoke after the flush found nothing to end, so that machine does not show what it meant. The Undo therefore
// keeps the strings and hashes in a second machine, the shadow, which is never flushed, and runs the commands for them there as
// well. Other types stay as they were, because a pop that found nothing must not take an element from them.
type Undo struct {
	m        *Machine
	empty    func() *Machine // set to New: a direct call would be an initialization cycle
	point    *Snapshot
	indexes  []session.Index // of point
	policies *policies       // of point

	entry   uint64
	pending []mirrored // the commands of that entry, which count if a flush follows in it

	shadow  *Machine // nil until the flush
	changed map[dbKey]bool
}

type dbKey struct {
	db  int
	key string
}

// mirrored is a command for the shadow.
type mirrored struct {
	tx   Tx
	args [][]byte
}

// BeginUndo returns an Undo for the present state. From then on the machine is only good for applying entries, and its OnChange is taken.
func (m *Machine) BeginUndo() *Undo {
	u := &Undo{m: m, empty: New, point: m.Snapshot(), policies: m.policyList.Load()}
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

// reportToUndo makes a row's handler tell an Undo of each run, if the command can change a session.
func (c *Command) reportToUndo() {
	forKeys := c.Flags&Internal == 0 && slices.Contains([]string{"string", "hash", "generic"}, c.Group) && c.Keys != KeySpec{}
	forSessions := c.Name == "SEEN" || c.Flags&Write != 0 && (c.Container == "SESSION" || c.Container == "POLICY")
	if c.Run == nil || !forKeys && !forSessions {
		return
	}
	run := c.Run
	c.Run = func(tx *Tx, args [][]byte) (Reply, error) {
		if tx.m.undo != nil {
			tx.m.undo.noteCommand(tx, c, args)
		}
		return run(tx, args)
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

// noteFlush begins the shadow, unless it exists.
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

// newShadow returns a machine with the keys of the point, and the policies and fences of the flush.
func (u *Undo) newShadow() *Machine {
	m, s := u.m, u.empty()
	s.version, s.clock, s.setBack = m.version, u.point.clock, m.setBack
	s.resize(len(u.point.dbs))
	for db, keys := range u.point.dbs {
		s.dbs[db].sessions = u.indexes[db].Clone()
		keys.walk(0, func(k *slot) bool {
			if isShadowed(k) {
				s.dbs[db].put(sharedCopy(*k), s.epoch)
			}
			return true
		})
	}
	s.sessions.on = true
	s.sessions.lastMark = m.sessions.lastMark
	s.sessions.fences = m.sessions.fences.Clone()
	s.sessions.blocks = m.sessions.blocks.Clone()
	s.policyList.set(nil, u.policies)
	s.sessions.rules.set(nil, session.Compile(u.policies.ofSessions()))
	tx := Tx{m: s, now: s.clock}
	tx.setPolicies(m.policies())
	return s
}

// isShadowed reports whether a key can be a session, or can change when one ends.
func isShadowed(s *slot) bool { return mayBeSession(s) || strings.Contains(s.key(), springIndex) }

// sharedCopy returns a slot of a snapshot for another machine.
func sharedCopy(s slot) slot {
	s.shared = true
	if s.object.isBoxed { // a box notes its size and its place in a heap for one machine
		s.object = s.object.clone()
	}
	return s
}

// concerns reports whether a command is for a session or for a key of the shadow, which thus does not grow with a cache.
func (u *Undo) concerns(call mirrored) bool {
	s, db := u.shadow, call.tx.db
	concerned := call.tx.command.Group == "server"
	call.tx.command.KeysIn(call.args, func(key []byte, _ KeyRange) {
		held := s.lookInto(db).keys.get(hashOf(key), key)
		concerned = concerned || !held.missing() || s.ruleOf(view(key)) != nil
	})
	return concerned
}

// mirror runs a command in the shadow, without limits of work: it had none to speak of where it found nothing.
func (u *Undo) mirror(call mirrored) {
	u.advance()
	call.tx.m = u.shadow
	call.tx.handle(call.tx.command, call.args)
}

// advance takes the shadow to the machine's time, with all that falls due on the way. No entry of the log is there for that.
func (u *Undo) advance() {
	m, s := u.m, u.shadow
	s.version = m.version
	s.resize(max(len(s.dbs), len(m.dbs)))
	for s.passRuns() {
		s.stepPass()
	}
	for next, due := s.NextDeadline(); due && next <= m.clock; next, due = s.NextDeadline() {
		s.clock = max(s.clock, next)
		s.reap()
	}
	s.clock, s.setBack = m.clock, m.setBack
}

// Superseded reports whether a key must not come back, because it was written, deleted or revoked since the flush.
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

// slots returns a key as of the point, and as it would be without the flush. The shadow must exist.
func (u *Undo) slots(db int, key []byte) (was, is slot) {
	hash := hashOf(key)
	if db < len(u.point.dbs) {
		was = u.point.dbs[db].get(hash, key)
	}
	if db >= len(u.shadow.dbs) || !was.missing() && !isShadowed(&was) {
		return was, was
	}
	return was, u.shadow.dbs[db].keys.get(hash, key)
}

// All returns the libraries and the keys of the state, superseded ones too. Each key is as it would be without the flush, and a
// session has its record. All and Superseded are for the end of the replay.
func (u *Undo) All() iter.Seq[DumpedKey] {
	return func(yield func(DumpedKey) bool) {
		more := u.point.libraries(yield)
		if u.shadow != nil {
			u.advance()
		}
		for db, keys := range u.point.dbs {
			keys.walk(0, func(s *slot) bool {
				more = more && yield(u.latest(db, s))
				return more
			})
		}
		if u.shadow == nil {
			return
		}
		for db, d := range u.shadow.dbs { // what was written just before the flush, in its entry, or renamed in vain after it
			d.keys.walk(0, func(s *slot) bool {
				if was, _ := u.slots(db, s.keyBytes()); was.missing() && !u.Superseded(db, s.keyBytes()) {
					more = more && yield(dumpSession(db, s, &d.sessions, u.shadow.setBack))
				}
				return more
			})
		}
	}
}

// latest returns the shadow's version of a key of the point, if it has one.
func (u *Undo) latest(db int, s *slot) DumpedKey {
	if u.shadow != nil && isShadowed(s) {
		if _, is := u.slots(db, s.keyBytes()); !is.missing() {
			return dumpSession(db, &is, &u.shadow.dbs[db].sessions, u.shadow.setBack)
		}
	}
	return dumpSession(db, s, &u.indexes[db], u.point.steady-u.point.clock)
}

// dumpSession returns a key with its record, if the index has one. setBack is that of the clock which slot.used follows.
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
