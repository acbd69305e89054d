package fsm

import (
	"cmp"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

// endSession ends a session on the store's initiative, as for SESSION REVOKE or the policy CAP. It sets a fence against
// late writes even if the rule has no FENCE.
func (m *Machine) endSession(db int, rule *session.Rule, r session.Record, s slot, why ending) {
	m.recordEnding(db, rule, r, why)
	m.fence(db, rule, r, keyGone|byStore)
	if kept := m.removeSession(db, rule, r, s); kept {
		m.fence(db, rule, r, byStore)
	}
}

// removeSession is endSession without the fence and the entry in the history. It reports whether the key is kept, which Spring Session needs.
func (m *Machine) removeSession(db int, rule *session.Rule, r session.Record, s slot) (kept bool) {
	if m.isIndexedBySpring(db, rule, s) {
		m.leaveSpringIndex(db, rule, s)
		kept = m.endAsSpringDoes(db, rule, s)
	}
	if !kept {
		m.deleteKey(db, r.ID, s)
	}
	return kept
}

// deleteKey deletes a key and its index record, and notifies clients as DEL does. It sets no fence.
func (m *Machine) deleteKey(db int, id session.ID, s slot) {
	m.dbs[db].delete(s.hash, s.keyBytes(), m.epoch)
	m.dbs[db].sessions.Delete(id, m.rollback.add)
	m.signalModifiedByStore(db, s.keyBytes())
	m.emit(db, genericEvent, "del", s.key())
}

// sessionLost updates the session index after a key has expired or was evicted, as the cause TTL or Eviction says. It
// sets a fence only if a LIFETIME or IDLE limit has ended the session. After the application's own TTL, an in-flight
// request may legitimately save the session again.
func (m *Machine) sessionLost(db int, s slot, cause endings.Cause) {
	if !m.sessions.on {
		return
	}
	index, rule := &m.dbs[db].sessions, m.ruleOf(s.key())
	if rule == nil && !index.Pass.Running {
		return
	}
	r, _ := index.Get(idOf(&s))
	why := ending{cause: cause, at: m.clock}
	if s.deadline != 0 && s.deadline <= m.clock {
		why = ending{cause: causeOfExpiry(r.Limit), at: s.deadline}
	}
	m.recordEnding(db, cmp.Or(rule, &noRule), r, why)
	if rule != nil && (r.Limit == session.Lifetime || r.Limit == session.Idle) && s.deadline <= m.clock {
		m.fence(db, rule, r, keyGone|byStore)
		if m.isIndexedBySpring(db, rule, s) {
			m.leaveSpringIndex(db, rule, s)
		}
	}
	index.Delete(idOf(&s), m.rollback.add)
}

// causeOfExpiry returns why a session has ended whose deadline has passed, given the limit that has set that deadline.
func causeOfExpiry(limit session.Limit) endings.Cause {
	switch limit {
	case session.Lifetime:
		return endings.Lifetime
	case session.Idle:
		return endings.Idle
	}
	return endings.TTL
}

// fieldsLost updates the session index after some fields of a hash have expired, since one of them may have named the
// user.
func (m *Machine) fieldsLost(db int, s slot) {
	if !m.sessions.on || m.dbs[db].sessions.Pass.Pending(s.hash) {
		return
	}
	if rule := m.ruleOf(s.key()); rule != nil && rule.Field != "" {
		old, _ := m.dbs[db].sessions.Get(idOf(&s))
		m.reindexKey(db, s)
		if now, _ := m.dbs[db].sessions.Get(old.ID); now.User != old.User {
			m.recordEnding(db, rule, old, ending{cause: endings.TTL, at: m.clock})
		}
	}
}
