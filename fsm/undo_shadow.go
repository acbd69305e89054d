package fsm

import (
	"cmp"
	"errors"
	"slices"

	"holdfast/fsm/internal/endings"
)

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
		u := tx.m.undo
		switch {
		case u == nil:
			return run(tx, args)
		case u.mistake.includes(tx, c):
			u.begin()
			u.inError = true
			defer func() { u.inError = false }()
			return run(tx, args)
		case !tx.lacksRoomFor(c):
			u.mirror(tx, c, args)
			return run(tx, args)
		}
		reply, err := run(tx, args) // only its result shows whether a write at maxmemory is admitted
		if !errors.Is(err, errOOM) {
			u.mirror(tx, c, args)
		}
		return reply, err
	}
}

// newShadow returns a machine with the keys, policies and fences of the Undo's snapshot, but without its settings.
func (u *Undo) newShadow() *Machine {
	m, s := u.m, New()
	s.version, s.clock, s.setBack = m.version, m.clock, m.setBack
	s.resize(len(u.snapshot.dbs))
	for db, keys := range u.snapshot.dbs {
		s.dbs[db].sessions = u.indexes[db].Clone()
		keys.walk(0, func(k *slot) bool {
			s.dbs[db].put(sharedCopy(*k), s.epoch)
			return true
		})
	}
	s.sessions.on = true
	s.historyLimits.Age = 0 // nobody reads the shadow's history
	s.sessions.lastFencingToken = m.sessions.lastFencingToken
	s.sessions.fences = m.sessions.fences.Clone()
	s.sessions.blocks = m.sessions.blocks.Clone()
	s.sessions.revocations = m.sessions.revocations.Clone()
	s.policyList.set(nil, m.policyList.Load())
	s.sessions.rules.set(nil, s.compileRules(*m.policyList.Load()))
	s.jobs, _ = decodeSessionJobs(m.jobs.encode())
	s.finishJobs()
	return s
}

// sharedCopy returns a copy of a snapshot's slot that can be stored in another machine.
func sharedCopy(s slot) slot {
	s.shared = true
	if s.object.isBoxed { // a boxed object holds its accounted memory and heap position, so two machines cannot share it
		s.object = s.object.clone()
	}
	return s
}

// concerns reports whether a command must be repeated in the shadow, because it is about sessions or names a key that the
// shadow holds. Skipping other commands keeps unrelated keys, such as an application's cache, out of the shadow.
func (u *Undo) concerns(db int, c *Command, args [][]byte) bool {
	s := u.shadow
	u.next = cmp.Or(u.next, u.m.index)
	mayPrecedeMistake := u.began == 0 && u.next == u.m.index // the key may be new, and be removed within this entry
	concerned := c.Group == "server" || mayPrecedeMistake
	c.KeysIn(args, func(key []byte, _ KeyRange) {
		held := s.lookInto(db).keys.get(hashOf(key), key)
		concerned = concerned || !held.missing() || s.ruleOf(view(key)) != nil
	})
	return concerned
}

// mirror repeats a command of the replaying machine in the shadow. It applies no work limits: the original command may
// have found no keys and so stayed far below the limits, and its repetition must not fail.
func (u *Undo) mirror(original *Tx, c *Command, args [][]byte) {
	if !u.concerns(original.db, c, args) {
		return
	}
	u.advance()
	s := u.shadow
	if u.began == 0 {
		s.sessions.lastFencingToken = u.m.sessions.lastFencingToken // the applications save the tokens of the real machine
	}
	var touched []dbKey
	if u.late != nil {
		s.OnChange = func(db int, key []byte) { touched = append(touched, dbKey{db, string(key)}) }
		defer func() { s.OnChange = nil }()
	}
	keys, revoked := keysOf(s), s.sessions.totals.ByCause[endings.Revoke]
	tx := Tx{m: s, command: c, db: original.db, now: original.now, rand: original.rand, user: original.user, version: original.version,
		noTouch: original.noTouch}
	tx.handle(c, args)
	removed := max(keys-keysOf(s), int(s.sessions.totals.ByCause[endings.Revoke]-revoked))
	u.removals.add(original, c, removed)
	for _, k := range touched {
		if _, isKnown := u.late[k]; !isKnown && lacks(s, k) {
			u.late[k] = lacks(u.m, k)
		}
	}
}

func keysOf(m *Machine) (keys int) {
	for _, d := range m.dbs {
		keys += d.keys.keys
	}
	return keys
}

// advance moves the shadow's clock to that of the replaying machine, and does the expiries and session maintenance that
// fall due in between. The log may have no entries that would trigger them, because the mistake had deleted those keys.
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
