package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// sessionKey is a key of the present command.
type sessionKey struct {
	db      int
	key     []byte
	hash    uint64
	rule    *session.Rule // nil only for the source of a move
	was     slot          // before the command
	source  bool          // of a move
	dropped bool
	cause   session.Cause // why a fence or a block objects to the write
	mark    uint64        // of the written value, if the key has a fence

	id        session.ID // computed on demand
	now       slot       // after the command
	old, next session.Record
	found     scan.Result // in the new value; its User is valid until the next scan
	indexed   bool        // old is in the index
	carried   bool        // next comes from the source of a move, or has gone to its destination
}

func (k *sessionKey) identify() session.ID {
	if k.id == (session.ID{}) {
		k.id = session.ID{Handle: session.HandleOf(k.key), Hash: k.hash}
	}
	return k.id
}

func (t *sessionTools) endCommand() {
	clear(t.keys)
	clear(t.held)
	t.keys, t.held, t.holds = t.keys[:0], t.held[:0], false
	if cap(t.keys)+cap(t.held) > 1024 {
		t.keys, t.held = nil, nil
	}
}

// watchSession prepares a key for a command, and reports whether it is a session. It brings the key up to date first:
// a late write must find the fence of a lifetime that has ended, and a logout the user of a key that is not indexed yet.
func (tx *Tx) watchSession(db int, key []byte, use keyUse) bool {
	m, d := tx.m, tx.m.dbs[db]
	rule := m.ruleOf(view(key))
	if rule == nil && !d.sessions.Pass.Running {
		return false
	}
	hash := hashOf(key)
	s := d.keys.get(hash, key)
	if !s.missing() && d.sessions.Pass.Pending(hash) {
		tx.charge(m.adoptSession(db, s))
		s = d.keys.get(hash, key)
	}
	if !s.missing() && !tx.alive(&s) {
		tx.remove(db, key)
		s = slot{}
	}
	if rule == nil {
		return false
	}
	m.sessions.keys = append(m.sessions.keys, sessionKey{db: db, key: key, hash: hash, rule: rule, was: s})
	if k := &m.sessions.keys[len(m.sessions.keys)-1]; use&changesKey != 0 && m.mayDrop(k) {
		m.sessions.holds = true
		d.share(s, m.epoch) // so that k.was keeps the value
	}
	return true
}

// watchSource is watchSession for the source of a move. It is needed even if only the destination is a session: it stays
// if that is fenced.
func (tx *Tx) watchSource(key []byte, use keyUse) {
	t := &tx.m.sessions
	if !tx.watchSession(tx.db, key, use) {
		if len(t.keys) == 0 {
			return
		}
		t.keys = append(t.keys, sessionKey{db: tx.db, key: key, hash: hashOf(key), was: tx.peek(tx.db, key)})
	}
	t.keys[len(t.keys)-1].source = true
}

// settleSessions follows what a command has done to its keys, or takes that back for those that are fenced.
func (tx *Tx) settleSessions(use keyUse) {
	m, keys := tx.m, tx.m.sessions.keys
	if len(keys) > 1 {
		order := func(a, b sessionKey) int { return cmp.Or(cmp.Compare(a.db, b.db), bytes.Compare(a.key, b.key)) }
		slices.SortStableFunc(keys, order)
		keys = slices.CompactFunc(keys, func(a, b sessionKey) bool { return order(a, b) == 0 })
	}
	var source *sessionKey // if it has moved
	for i := range keys {
		k := &keys[i]
		k.now = m.dbs[k.db].keys.get(k.hash, k.key)
		if k.rule != nil && (use&changesKey != 0 || k.rule.Limits() || k.now.missing()) {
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
			k.dropped = m.sessions.holds && use&changesKey != 0 && tx.drops(k, use)
			if k.dropped && source != nil {
				source.dropped = true
			}
		}
	}
	tx.releaseNotifications(keys)
	for i := range keys {
		switch k := &keys[i]; {
		case k.dropped:
			m.dbs[k.db].putBack(k.hash, k.key, k.was, m.epoch)
			if use.mayLogIn() {
				tx.freeForLogin(k)
			}
		case k.rule == nil:
		case k.now.missing():
			tx.sessionDeleted(k)
		default:
			tx.sessionUsed(k, use)
		}
	}
}

// nextRecord computes k.next, and leaves in its Asked the deadline that the application wants.
func (tx *Tx) nextRecord(k, source *sessionKey, use keyUse) {
	was, now := k.was, int64(tx.now)
	switch {
	case source != nil && source.indexed:
		k.next = source.old
		was = source.was
		k.carried, source.carried = true, true
	case k.indexed:
		k.next = k.old
	default:
		k.next = session.Record{Began: now, Unread: true}
	}
	k.next.ID, k.next.Began = k.id, min(k.next.Began, now) // the clock may have been set back
	k.next.Asked = k.next.Wanted(int64(k.now.deadline))
	if k.now.deadline != was.deadline {
		k.next.Asked = int64(k.now.deadline)
	}
	if use&readsKey != 0 {
		k.next.Unread = false
	}
	if use&changesKey != 0 {
		k.found = findUser(&tx.m.sessions.scanner, k.rule, &k.now)
		tx.charge(k.found.Work / scanShare)
		tx.m.see(&k.next, k.rule, k.found, now)
	}
}

// notification is a call of Tx.changedIn, or without touches of Machine.emit, that waits for the verdict of a fence.
type notification struct {
	db        int
	class     EventClass
	name, key string
	touches   bool
}

// releaseNotifications sends what was held, except for the keys whose writes are dropped. keys are sorted.
func (tx *Tx) releaseNotifications(keys []sessionKey) {
	t := &tx.m.sessions
	t.holds = false
	for _, n := range t.held {
		i, found := slices.BinarySearchFunc(keys, n, func(k sessionKey, n notification) int {
			return cmp.Or(cmp.Compare(k.db, n.db), cmp.Compare(view(k.key), n.key))
		})
		switch {
		case found && keys[i].dropped:
		case n.touches:
			tx.changedIn(n.db, n.class, n.name, []byte(n.key))
		default:
			tx.m.emit(n.db, n.class, n.name, n.key)
		}
	}
}

// sessionDeleted follows the application's deletion of a key.
func (tx *Tx) sessionDeleted(k *sessionKey) {
	if !k.indexed {
		return
	}
	m := tx.m
	m.dbs[k.db].sessions.Delete(k.id, m.rollback.add)
	m.fence(k.db, k.rule, k.old, k.rule.Fence, true)
	if k.old.User != session.Nobody && !k.carried {
		m.tally(&m.sessions.totals.Endings)
	}
}

// sessionUsed stores k.next, if nextRecord has computed it, and applies the rule's marks and limits to the key.
func (tx *Tx) sessionUsed(k *sessionKey, use keyUse) {
	m, d := tx.m, tx.m.dbs[k.db]
	m.markSeen(d, k.now)
	if k.id == (session.ID{}) || !tx.followValue(k, use) {
		return
	}
	deadline := Millis(k.rule.Deadline(&k.next, k.next.Asked, k.rule.IdleEnd(int64(tx.now))))
	if deadline != k.now.deadline {
		m.noteEdit(k.key)
		d.setDeadline(k.hash, k.key, deadline, m.epoch)
	}
	if !k.indexed || k.next != k.old {
		d.sessions.Put(k.next, m.rollback.add)
	}
}

// followValue does what a new user and the rule's marks call for, and reports whether the key still exists.
func (tx *Tx) followValue(k *sessionKey, use keyUse) bool {
	if k.next.User != k.old.User && !tx.userChanged(k) {
		return false
	}
	return use&changesKey == 0 || k.rule.Marks == session.NoMarks || tx.keepMark(k)
}

// userChanged follows a login, a logout or a switch of users, and reports whether the key still exists.
func (tx *Tx) userChanged(k *sessionKey) bool {
	m, logsIn := tx.m, k.next.User != session.Nobody
	if k.old.User != session.Nobody {
		switch {
		case logsIn && m.since(dormantFences):
			m.fenceLater(k.db, k.rule, k.old)
		case !logsIn && k.rule.Deletes && !k.rule.Observes:
			m.endSession(k.db, k.rule, k.old, k.now)
			return false
		default:
			m.fence(k.db, k.rule, k.old, k.rule.Fence, false)
		}
		m.tally(&m.sessions.totals.Endings)
	}
	if logsIn {
		m.admit(k)
		m.scheduleCap(m.dbs[k.db], k.rule, k.next.User)
		if !k.carried {
			m.tally(&m.sessions.totals.Logins)
		}
	}
	return true
}
