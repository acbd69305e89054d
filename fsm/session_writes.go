package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// sessionKey tracks one key of the current command under session policies, from before the handler runs (trackSession)
// until its result is accepted or dropped (settleSessions).
type sessionKey struct {
	db      int
	key     []byte
	hash    uint64
	rule    *session.Rule // the key's session rule; nil only for the source of a move
	was     slot          // the key's slot before the command
	source  bool          // the key is the source of a RENAME or MOVE
	dropped bool
	cause   session.Cause // why a fence or a user block stops the write; session.Passes if none does
	token   uint64        // before VersionDescent, the fencing token in the written value; read only if the key has a fence

	id  session.ID // computed on demand by identify
	now slot       // the key's slot after the command
	// old and next are the key's index record before and after the command.
	old, next session.Record
	found     scan.Result // result of scanning the new value; its User is valid until the next scan
	indexed   bool        // the key had an index record before the command, which is in old
	carried   bool        // the index record moves between keys or is restored, which is neither a login nor a logout
	loaded    bool        // the value has brought a login from elsewhere, at a time that nobody here has seen

	descent
}

func (k *sessionKey) identify() session.ID {
	if k.id == (session.ID{}) {
		k.id = session.ID{Handle: session.HandleOf(k.key), Hash: k.hash}
	}
	return k.id
}

// keepUser moves k.found.User into a buffer, so that it outlasts further scans of the same key.
func (k *sessionKey) keepUser(buffer *[]byte) {
	*buffer = append((*buffer)[:0], k.found.User...)
	k.found.User = *buffer
}

// endCommand forgets the tracked keys and the held-back notifications of the command that has just run.
func (t *sessionTools) endCommand() {
	clear(t.keys)
	clear(t.held)
	t.keys, t.held, t.holds = t.keys[:0], t.held[:0], false
	if cap(t.keys)+cap(t.held) > 1024 {
		t.keys, t.held = nil, nil
	}
}

// trackSession registers a key of the current command before its handler runs, and reports whether the key is under a
// session rule. It first removes the key if it is revoked or has expired, so that a late write hits the fence of a
// session that has just ended. It also reindexes a key that the reindexing pass has not reached yet, so that a logout
// finds the user.
func (tx *Tx) trackSession(db int, key []byte, use keyUse) bool {
	m, d := tx.m, tx.m.dbs[db]
	rule := m.ruleOf(view(key))
	if rule == nil && !d.sessions.Pass.Running {
		return false
	}
	hash := hashOf(key)
	s := d.keys.get(hash, key)
	tx.chargeRevokes(d)
	if m.endIfRevoked(db, s) {
		tx.charge(3 * sessionWork)
		s = d.keys.get(hash, key)
	}
	if !s.missing() && d.sessions.Pass.Pending(hash) {
		tx.charge(m.reindexKey(db, s))
		s = d.keys.get(hash, key)
	}
	if !s.missing() && tx.expired(&s) {
		tx.remove(db, key)
		s = slot{}
	}
	if rule == nil {
		return false
	}
	m.sessions.keys = append(m.sessions.keys, sessionKey{db: db, key: key, hash: hash, rule: rule, was: s})
	k := &m.sessions.keys[len(m.sessions.keys)-1]
	mayDrop := use&importsKey != 0 || use&changesKey != 0 && m.mayDrop(k)
	m.sessions.holds = m.sessions.holds || mayDrop
	if mayDrop || use&changesKey != 0 && tx.mayHaveMark(k) {
		d.share(s, m.epoch) // make the value copy-on-write, so that k.was keeps the old value
	}
	return true
}

// trackSource is trackSession for the source of a RENAME or MOVE. It tracks the source even if only the destination is
// a session, because the source must be put back if a fence drops the write.
func (tx *Tx) trackSource(key []byte, use keyUse) {
	t := &tx.m.sessions
	if !tx.trackSession(tx.db, key, use) {
		if len(t.keys) == 0 {
			return
		}
		t.keys = append(t.keys, sessionKey{db: tx.db, key: key, hash: hashOf(key), was: tx.peek(tx.db, key)})
	}
	t.keys[len(t.keys)-1].source = true
}

// settleSessions runs after a handler. For each tracked key, it either reverts the write because a fence or user block
// drops it, or updates the index, fences and limits to match.
func (tx *Tx) settleSessions(use keyUse) {
	m, keys := tx.m, tx.m.sessions.keys
	if len(keys) > 1 {
		order := func(a, b sessionKey) int { return cmp.Or(cmp.Compare(a.db, b.db), bytes.Compare(a.key, b.key)) }
		slices.SortStableFunc(keys, order)
		keys = slices.CompactFunc(keys, func(a, b sessionKey) bool { return order(a, b) == 0 })
	}
	var source *sessionKey // the source key of a move that has happened, or nil
	for i := range keys {
		k := &keys[i]
		k.now = m.dbs[k.db].keys.get(k.hash, k.key)
		if k.rule != nil && (use&changesKey != 0 || k.rule.Limits() || k.rule.Evicts() || k.now.missing()) {
			tx.charge(sessionWork)
			k.old, k.indexed = m.dbs[k.db].sessions.Get(k.identify())
		}
		if k.source && !k.was.missing() && k.now.missing() {
			source = k
		}
	}
	for i := range keys {
		if k := &keys[i]; k.rule != nil && !k.now.missing() && k.id != (session.ID{}) {
			tx.nextRecord(k, source, use)
			k.dropped = m.sessions.holds && use&changesKey != 0 && (tx.refusesImport(k, use) || tx.drops(k, use))
			if k.dropped && source != nil {
				source.dropped = true
			}
			if !k.dropped && !k.carried && k.next.User != k.old.User && len(k.found.User) > 0 {
				m.noteLogin(k, k.found.User) // here, because the next key's scan overwrites k.found.User
			}
		}
	}
	tx.releaseNotifications(keys)
	for i := range keys {
		switch k := &keys[i]; {
		case k.dropped:
			m.dbs[k.db].putBack(k.hash, k.key, k.was, m.epoch)
			switch {
			case tx.isSecondStep(k):
				m.endSession(k.db, k.rule, k.old, k.was, tx.ending(endings.Fence))
			case use.mayLogIn():
				tx.releaseIDForLogin(k)
			}
		case k.rule == nil:
		case k.now.missing():
			tx.sessionDeleted(k, use)
		default:
			tx.sessionUsed(k, use)
		}
	}
}

// nextRecord computes k.next, the key's index record after the command, and sets its Asked to the deadline that the
// application wants. source is the key from which the value was moved, or nil.
func (tx *Tx) nextRecord(k, source *sessionKey, use keyUse) {
	was, now := k.was, int64(tx.now)
	switch {
	case source != nil && source.indexed:
		k.next = source.old
		was = source.was
		k.carried, source.carried = true, true
		tx.m.noteMoveV7(source.old)
	case k.indexed:
		k.next = k.old
	default:
		k.next = session.Record{Began: now, Unread: true}
	}
	k.next.ID, k.next.Began = k.id, min(k.next.Began, now) // the clock may have been set back since the session began
	k.next.Asked = k.next.Wanted(int64(k.now.deadline))
	if k.now.deadline != was.deadline {
		k.next.Asked = int64(k.now.deadline)
	}
	isImported := tx.since(roomForImports) && !use.mayLogIn()
	if use&readsKey != 0 || isImported { // a value that comes from elsewhere may have been read there
		k.next.Unread = false
	}
	if use&changesKey != 0 {
		k.found = findUser(&tx.m.sessions.scanner, k.rule, &k.now)
		tx.charge(k.found.Work / scanShare)
		tx.m.updateRecord(&k.next, k.rule, k.found, now)
		isNewUser := k.next.User != session.Nobody && k.next.User != k.old.User && !k.carried
		k.loaded = isNewUser && use&(loadsKey|importsKey) != 0 && tx.since(VersionExactHistory)
		k.next.Adopted = k.next.Adopted || k.loaded
	}
	if use&changesKey != 0 && tx.since(VersionDescent) {
		k.keepUser(&tx.m.sessions.user)
		tx.traceDescent(k, source, use)
	}
}

// notification is a held-back call of Tx.changedIn or, if signals is false, of Machine.emit. It waits until
// settleSessions knows whether a fence drops the write.
type notification struct {
	db        int
	class     EventClass
	name, key string
	signals   bool
}

// releaseNotifications sends the held-back notifications, except those for keys whose writes are dropped. keys must be
// sorted by database and name.
func (tx *Tx) releaseNotifications(keys []sessionKey) {
	t := &tx.m.sessions
	t.holds = false
	for _, n := range t.held {
		i, found := slices.BinarySearchFunc(keys, n, func(k sessionKey, n notification) int {
			return cmp.Or(cmp.Compare(k.db, n.db), cmp.Compare(view(k.key), n.key))
		})
		switch {
		case found && keys[i].dropped:
		case n.signals:
			tx.changedIn(n.db, n.class, n.name, []byte(n.key))
		default:
			tx.m.emit(n.db, n.class, n.name, n.key)
		}
	}
}

// sessionDeleted removes the index record of a key that the application has deleted, and sets a fence if the rule has
// FENCE.
func (tx *Tx) sessionDeleted(k *sessionKey, use keyUse) {
	m := tx.m
	if use&changesKey != 0 && tx.since(VersionDescent) {
		tx.countDeletion(k)
	}
	if !k.indexed {
		return
	}
	m.fence(k.db, k.rule, k.old, keyGone)
	m.dbs[k.db].sessions.Delete(k.id, m.rollback.add)
	if k.old.User != session.Nobody {
		tx.recordDeletion(k)
	}
}

// sessionUsed records a use of a key that exists after the command. If nextRecord has computed k.next, it also applies
// the rule's fencing tokens and limits to the key, and stores that record.
func (tx *Tx) sessionUsed(k *sessionKey, use keyUse) {
	m, d := tx.m, tx.m.dbs[k.db]
	m.recordLastUse(d, k.now)
	if k.id == (session.ID{}) || !tx.followValue(k, use) {
		return
	}
	deadline := Millis(k.rule.Deadline(&k.next, k.next.Asked, k.rule.IdleEnd(int64(tx.now))))
	if deadline != k.now.deadline {
		m.noteEdit(k.key)
		d.setDeadline(k.hash, k.key, m.notInThePast(deadline), m.epoch)
	}
	k.rule.NoteUse(&k.next, tx.useOf(k))
	if k.indexed && k.next == k.old {
		return
	}
	d.sessions.Put(k.next, m.rollback.add)
	if use == readsKey {
		tx.chargeRecordedRead()
	}
}

// followValue handles a change of the key's user, and then updates its origins and, if the rule has a MARK policy, the value's
// mark. It reports whether the key still exists.
func (tx *Tx) followValue(k *sessionKey, use keyUse) bool {
	m, isChanged := tx.m, use&changesKey != 0
	if isChanged && use.mayLogIn() && tx.since(VersionDescent) {
		tx.countHabits(k)
	}
	if k.next.User != k.old.User && !tx.userChanged(k) {
		return false
	}
	if isChanged || k.next.User != k.old.User {
		m.dbs[k.db].sessions.SetOrigins(k.id, k.origins, m.rollback.add)
	}
	switch {
	case !isChanged || k.rule.Marks == session.NoMarks:
		return true
	case m.withholdsFencingTokens(k.rule):
		m.withholdFencingToken(k)
		return true
	case !tx.since(VersionDescent):
		return tx.updateFencingToken(k)
	}
	return tx.updateMark(k, use)
}

// userChanged updates the fences, the scheduled CAP checks and the history after a login, a logout or a switch of
// users on a key. It reports whether the key still exists.
func (tx *Tx) userChanged(k *sessionKey) bool {
	m, logsIn := tx.m, k.next.User != session.Nobody
	if k.old.User != session.Nobody {
		why := tx.ending(m.causeOfLogout(k))
		if logsIn {
			why.cause = endings.Replaced
		}
		switch {
		case logsIn && m.since(dormantFences):
			m.addDormantFence(k.db, k.rule, k.old)
		case !logsIn && k.rule.Deletes && !k.rule.Observes:
			m.endSession(k.db, k.rule, k.old, k.now, why)
			return false
		default:
			m.fence(k.db, k.rule, k.old, 0)
		}
		m.recordEnding(k.db, k.rule, k.old, why)
	}
	if logsIn {
		m.admitLogin(k)
		m.scheduleCap(m.dbs[k.db], k.rule, k.next.User)
		if !k.carried && !k.loaded {
			m.tally(&m.sessions.totals.Logins)
			tx.recordLogin(k)
		}
	}
	return true
}
