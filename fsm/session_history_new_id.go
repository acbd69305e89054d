package fsm

import (
	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

// This file tells a change of a session's id from a logout. A RENAME or a mark proves a change, and anything else is a guess: see
// endings.Deletions.

// recordDeletion records that the current command has deleted the key of a user's session. That is a logout, unless the
// session continues under another key.
func (tx *Tx) recordDeletion(k *sessionKey) {
	m, e := tx.m, tx.ending(endings.Logout).entry(k.db, k.rule, k.old)
	if to := m.sessions.destinationOf(k); to != nil {
		e.Cause = endings.NewID
		if to.db != k.db {
			e.Cause = endings.Moved
		}
		m.record(e)
		return
	}
	m.tally(&m.sessions.totals.Endings)
	successor, hasContinued := m.sessions.deletions.SuccessorOf(e.DB, &k.old)
	if hasContinued {
		e.Cause = endings.NewID
	}
	if !m.since(VersionSessionHistory) || !m.sessions.deletions.Hold(e, m.fenceClock(), m.rollback.add) {
		m.record(e)
		return
	}
	if hasContinued { // the successor's login must explain no other deletion
		m.sessions.deletions.SawContinuation(endings.Succession{User: e.User, From: e.Handle, To: successor, DB: e.DB}, m.rollback.add)
		return
	}
	newer, found := m.justLoggedIn(k)
	if found {
		m.guessNewID(k, &newer)
	}
}

// causeOfLogout returns why the session in k ends when a write removes its user: it has either just continued under another key,
// or been logged out.
func (m *Machine) causeOfLogout(k *sessionKey) endings.Cause {
	_, hasContinued := m.sessions.deletions.SuccessorOf(uint8(k.db), &k.old)
	if hasContinued {
		return endings.NewID
	}
	return endings.Logout
}

// recordLogin tells the history of the login in k, which may be the other step of a change of id.
func (tx *Tx) recordLogin(k *sessionKey) {
	m, from := tx.m, k.predecessor
	s := endings.Succession{User: k.next.User[0], Began: from.began, From: from.handle, To: k.id.Handle, DB: uint8(k.db)}
	switch {
	case !k.continues || s.From == s.To:
		m.guessNewID(k, &k.next)
	case from.isLive:
		m.sessions.deletions.SawSuccession(s, m.fenceClock(), m.rollback.add)
	case !m.sessions.deletions.SawContinuation(s, m.rollback.add): // the old key's ending is in the log already
		old := session.Record{ID: session.ID{Handle: s.From}, User: k.next.User}
		m.record(ending{cause: endings.Continued, at: tx.now}.entry(k.db, k.rule, old))
	}
}

// guessNewID notes that a login may be the new id of a session that was just deleted under the rule of k.
func (m *Machine) guessNewID(k *sessionKey, login *session.Record) {
	if m.since(VersionExactHistory) {
		m.sessions.deletions.SawLogin(login.User, login.Handle, uint8(k.db), k.rule.App, m.rollback.add)
	} else {
		m.sessions.deletions.SawLoginV8(login.User, login.Handle, uint8(k.db), k.rule.App, m.rollback.add)
	}
}

// destinationOf returns the key to which the current command has moved the session in source with its user, or nil.
func (t *sessionTools) destinationOf(source *sessionKey) *sessionKey {
	for i := 0; source.carried && i < len(t.keys); i++ {
		if k := &t.keys[i]; k.carried && !k.source && k.next.User == source.old.User {
			return k
		}
	}
	return nil
}

// justLoggedIn returns a session that may be the successor of the deleted one in k: it has the same user and rule, and
// a later login at most endings.Window ago. It examines only a few sessions, because a user may have millions.
func (m *Machine) justLoggedIn(k *sessionKey) (session.Record, bool) {
	left := 32
	for at, r := range m.dbs[k.db].sessions.Walk(k.old.User, session.Position{Group: k.old.Group}) {
		if at.Group != k.old.Group || left == 0 {
			break
		}
		if !r.Adopted && r.Began > k.old.Began && r.Began >= int64(m.clock)-endings.Window {
			return r, true
		}
		left--
	}
	return session.Record{}, false
}
