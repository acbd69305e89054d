package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// passTick is the interval between steps of the reindexing pass, the background scan that applies changed session
// policies to existing keys. The pass takes one step in the first entry of each such interval of the log's clock, so it
// leaves most of the time to clients, however many entries they cause.
const passTick Millis = 8

const (
	stepWork  = 200_000 // instructions allowed for one step of the reindexing pass, and for one entry's checks of the policy CAP
	visitWork = 10      // instructions charged for visiting a key, record or fence without further work
)

// capDelay is for how many milliseconds a new session does not count against the policy CAP, because frameworks that
// rotate the session id may write the new key before they delete the old one.
const capDelay = 5000

func (p policies) ofSessions() (all []session.Policy) {
	for _, one := range p {
		if session.IsKind(one.kind) {
			all = append(all, session.Policy{Prefix: one.prefix, Kind: one.kind, Value: one.value})
		}
	}
	return all
}

// setPolicies replaces all policies. If the session policies change, it starts the reindexing pass and takes its first
// step, which is the only one for a small keyspace. Deleting the last session policy also deletes all fences, revocations and
// blocks of users (SESSION REVOKE ... BLOCK).
func (tx *Tx) setPolicies(changed policies) {
	m := tx.m
	same := slices.Equal(m.policies().ofSessions(), changed.ofSessions())
	m.policyList.set(&m.rollback, &changed)
	if same {
		return
	}
	rules := m.compileRules(changed)
	m.startPass(!rules.SameSources(m.sessionRules()))
	m.sessions.history.Follow(m.sessionRules(), rules, m.rollback.add)
	m.sessions.endings.Follow(m.sessionRules(), rules, m.rollback.add)
	m.sessions.rules.set(&m.rollback, rules)
	m.sessions.on = true
	if rules.Empty() {
		s := &m.sessions
		fences, blocks, revocations := s.fences, s.blocks, s.revocations
		s.fences, s.blocks, s.revocations = session.Fences{}, session.Fences{}, session.Revocations{}
		m.rollback.add(func() { s.fences, s.blocks, s.revocations = fences, blocks, revocations })
	}
	tx.charge(m.stepPass())
}

// startPass restarts the reindexing pass in every database. incomplete means that the policy change may affect which
// user owns a session, so lookups by user can miss sessions until the pass ends: see session.Pass.
func (m *Machine) startPass(incomplete bool) {
	for _, d := range m.dbs {
		m.setPass(d, session.Pass{Running: true, Incomplete: incomplete || d.sessions.Pass.Incomplete})
	}
}

// reindexAfterRise starts a reindexing pass that changes no value, unless one with more to do is running. Marks for all logins
// at once could take a full store over its limit, so each session gets its own with its next save.
func (m *Machine) reindexAfterRise() {
	for _, d := range m.dbs {
		running := d.sessions.Pass
		m.setPass(d, session.Pass{Running: true, Incomplete: running.Incomplete, KeepsValues: !running.Running})
	}
}

func (m *Machine) setPass(d *database, pass session.Pass) {
	old := d.sessions.Pass
	d.sessions.Pass = pass
	m.rollback.add(func() { d.sessions.Pass = old })
}

func (m *Machine) passRuns() bool {
	return slices.ContainsFunc(m.dbs, func(d *database) bool { return d.sessions.Pass.Running })
}

// stepPass takes one step of the reindexing pass: it reindexes the next keys until it has done about stepWork
// instructions, and returns that work.
func (m *Machine) stepPass() (work int) {
	old := m.sessions.tick
	m.sessions.tick = m.clock / passTick
	m.rollback.add(func() { m.sessions.tick = old })
	for db, d := range m.dbs {
		for pass := d.sessions.Pass; pass.Running && (work < stepWork || d.keys.keys == 0); pass = d.sessions.Pass {
			var slots []slot // the slots of the next keys that share one hash; copied, because reindexKey may move the originals
			next := session.Pass{}
			d.keys.walk(pass.Cursor, func(s *slot) bool {
				if len(slots) > 0 && s.hash != slots[0].hash {
					next = pass
					next.Cursor = s.hash
					return false
				}
				slots = append(slots, *s)
				return true
			})
			for _, s := range slots {
				if m.endIfRevoked(db, s) {
					work += 4 * sessionWork
					continue
				}
				work += m.reindexKey(db, s)
				if !pass.KeepsValues {
					work += m.backfill(db, d.keys.get(s.hash, s.keyBytes()))
				}
			}
			m.setPass(d, next)
		}
	}
	return work
}

// backfill gives a key that the reindexing pass has reached its mark, and returns the work in instructions.
func (m *Machine) backfill(db int, s slot) (work int) {
	switch rule := m.ruleOf(s.key()); {
	case rule == nil || rule.Marks == session.NoMarks:
	case m.since(VersionDescent):
		return m.backfillMark(db, rule, s)
	case rule.Marks == session.MarkLogin:
		return m.backfillFencingToken(db, rule, s)
	}
	return 0
}

// reindexOrigins brings the origins of a session in line with its rule, and returns the work in instructions. Without a
// write to trace, only the names of entries can show new ones.
func (m *Machine) reindexOrigins(db int, rule *session.Rule, s *slot, r *session.Record, found scan.Result) (work int) {
	index := &m.dbs[db].sessions
	var origins []session.User
	switch {
	case r.Unreadable || !m.since(VersionDescent):
		return 0
	case found.Outcome == scan.User:
		var known []ancestor
		for _, user := range index.Origins(r.ID) {
			known = append(known, ancestor{user: user})
		}
		origins, work = originsIn(&m.sessions.scanner, rule, s, r.User, known, true)
	}
	index.SetOrigins(r.ID, origins, m.rollback.add)
	return work
}

// reindexKey brings a key's index record and deadline in line with the current session rules, and returns the work in
// instructions. It sets no fence, because a change of rules is not a logout. It is idempotent.
func (m *Machine) reindexKey(db int, s slot) (work int) {
	d, rule, now := m.dbs[db], m.ruleOf(s.key()), int64(m.clock)
	if keys, _, _, _ := d.sessions.Counts(); rule == nil && keys == 0 {
		return visitWork
	}
	id := idOf(&s)
	old, indexed := d.sessions.Get(id)
	deadline := old.Wanted(int64(s.deadline))
	if rule == nil {
		d.sessions.Delete(id, m.rollback.add)
	} else {
		found := findUser(&m.sessions.scanner, rule, &s)
		record := old
		if !indexed {
			record = session.Record{ID: id, Began: now, Adopted: true}
		}
		m.recoverUnreadV7(&record, rule, deadline)
		m.reindexRecord(&record, rule, found, now)
		if m.since(sessionDiagnostics) && (found.Outcome == scan.User || record.Named) {
			m.sawUser(db, rule)
		}
		deadline = int64(s.deadline)
		if s.deadline == 0 || s.deadline > m.clock {
			deadline = rule.AdoptedDeadline(&record, deadline, now)
		}
		rule.NoteUse(&record, cmp.Or(record.Used, int64(s.used)*1000, int64(m.steady(m.clock))))
		d.sessions.Put(record, m.rollback.add)
		if s.used == 0 {
			m.recordLastUse(d, s)
		}
		if record.User != session.Nobody {
			m.scheduleCap(d, rule, record.User)
		}
		work = sessionWork + found.Work/scanShare + m.reindexOrigins(db, rule, &s, &record, found)
	}
	if Millis(deadline) != s.deadline && (s.deadline == 0 || s.deadline > m.clock) { // an expired key stays expired
		m.noteEdit(s.keyBytes())
		d.setDeadline(s.hash, s.keyBytes(), m.notInThePast(Millis(deadline)), m.epoch)
	}
	return work + sessionWork
}

// sawUser records that a rule has found a session with a user in a database.
func (m *Machine) sawUser(db int, rule *session.Rule) {
	if m.since(VersionUnread) {
		m.sessions.history.SawUserIn(rule.Prefix, db, m.rollback.add)
	} else {
		m.sessions.history.SawUser(rule.Prefix, m.rollback.add)
	}
}

// reindexRecord is updateRecord for a record that was made under other rules. If the current rules find a different
// user, that user's login time is unknown, so the record is flagged as Adopted.
func (m *Machine) reindexRecord(r *session.Record, rule *session.Rule, found scan.Result, now int64) {
	user := r.User
	m.updateRecord(r, rule, found, now)
	if r.User != user {
		r.Adopted = true
	}
	marksLogins := rule.Marks == session.MarkLogin || rule.Marks == session.MarkLogout && m.since(VersionDescent)
	r.Set(session.Marked, r.Has(session.Marked) && marksLogins)
}

// scheduleCap schedules a check of a user's sessions against the policy CAP, capDelay from now. The time is rounded up
// to a whole second, so a user gets at most one check per second, however many logins there are.
func (m *Machine) scheduleCap(d *database, rule *session.Rule, user session.User) {
	if rule.Cap != 0 {
		at := (int64(m.steady(m.clock)) + capDelay + 999) / 1000 * 1000
		d.sessions.Schedule(session.Check{At: at, User: user}, m.rollback.add)
	}
}

// liveSession is an index record together with its key's database, slot and rule.
type liveSession struct {
	session.Record
	db   int
	slot slot
	rule *session.Rule
}

// live looks up the key and the rule of an index record. It returns false if the key is missing, is not alive, or is
// under no rule.
func (tx *Tx) live(db int, r session.Record) (liveSession, bool) {
	tx.charge(sessionWork)
	s := tx.m.dbs[db].slotOf(r.ID)
	if s.missing() || !tx.alive(db, &s) {
		return liveSession{}, false
	}
	rule := tx.m.ruleOf(s.key())
	return liveSession{r, db, s, rule}, rule != nil
}

// maintainSessions does the session work that is due: it removes up to budget expired fences and user blocks, takes a
// step of the reindexing pass, and runs the scheduled checks of the policy CAP.
func (m *Machine) maintainSessions(budget int) {
	if !m.sessions.on {
		return
	}
	m.sessions.fences.Reap(m.fenceClock(), budget)
	m.sessions.blocks.Reap(m.fenceClock(), budget)
	m.sessions.revocations.Reap(m.fenceClock(), budget)
	if m.sessions.tick != m.clock/passTick && m.passRuns() {
		m.stepPass()
	}
	m.checkCaps(budget)
}

// nextMaintenance returns when, on the log's clock, maintainSessions next has work to do, or 0 if nothing is scheduled.
func (m *Machine) nextMaintenance() Millis {
	if !m.sessions.on {
		return 0
	}
	if m.passRuns() {
		return (m.clock/passTick + 1) * passTick
	}
	return m.nextSessionDeadline()
}

// nextSessionDeadline returns when, on the log's clock, the next fence or user block expires or the next check of the
// policy CAP is due, or 0 if there is none.
func (m *Machine) nextSessionDeadline() (next Millis) {
	consider := func(steady int64, ok bool) {
		if at := max(Millis(steady)-m.setBack, 1); ok && (next == 0 || at < next) {
			next = at
		}
	}
	consider(m.sessions.fences.Next())
	consider(m.sessions.blocks.Next())
	consider(m.sessions.revocations.Next())
	for _, d := range m.dbs {
		c, ok := d.sessions.NextCheck()
		consider(c.At, ok)
	}
	return next
}
