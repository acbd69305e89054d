package fsm

import "holdfast/fsm/session"

// This file implements the policy ANONYMOUS, which keeps a crawler's sessions from crowding out those of users. A session
// without a user may still belong to somebody: to a visitor in the middle of a login, or to a login that the policy cannot
// see. The only firm trace of a crawler is a session that has never been read. The rules are:
//
//  1. Under ANONYMOUS unread, only unread sessions are evicted (see session.Record.Unread). Under ANONYMOUS evict, any
//     anonymous session can be.
//  2. A policy evicts only where it has found a user, because a wrong path makes every session look anonymous.
//  3. Idle unread sessions go first, then other idle ones, then the fences of deleted sessions that could have been
//     evicted, and young sessions last. Within each class, the least recently used goes first. The session index has that
//     order, so the next victim is found exactly, however rare such sessions are among the keys.
//  4. Among young sessions, the unread ones go first only while they are the majority. A crawler without cookies then
//     ends no cart, and one with cookies cannot take all the room from new sessions, which begin unread.
//  5. When an eviction policy of Redis chooses a session, anything but a young session goes in its place. A young one
//     would not have gone on Redis, and evicting one for each old session would leave room for no login.
//
// eviction_room.go says which requests evict, and how much.

// anonymousSession is a session that the policy ANONYMOUS allows evicting.
type anonymousSession struct {
	session.Record
	db      int
	class   anonymousClass
	lastUse int64 // orders the sessions of one class
}

// anonymousClass orders anonymous sessions for eviction. The lowest goes first.
type anonymousClass uint8

const (
	idleUnread anonymousClass = iota
	idleSession
	youngUnread // only while most evictable sessions are unread
	youngSession
	noSession // there is no session to evict
)

func (a *anonymousSession) isIdle() bool { return a.class <= idleSession }

func (a *anonymousSession) precedes(b *anonymousSession) bool {
	return a.class < b.class || a.class == b.class && a.lastUse < b.lastUse
}

// isYoung reports whether a session with the given last use, on the steady clock, may belong to a login in progress.
func (m *Machine) isYoung(used int64) bool {
	return used+session.YoungMillis > int64(m.steady(m.clock))
}

// evictables returns how many sessions are in the order of eviction in all databases, and how many of them are unread.
func (m *Machine) evictables() (all, unread int) {
	for _, d := range m.dbs {
		allHere, unreadHere := d.sessions.Evictables()
		all += allHere
		unread += unreadHere
	}
	return all, unread
}

// ranked gives an evictable session its place in the order of eviction. mostAreUnread refers to the evictable sessions of all
// databases.
func (m *Machine) ranked(db int, r session.Record, mostAreUnread bool) anonymousSession {
	a := anonymousSession{Record: r, db: db, class: idleSession, lastUse: r.Used}
	if !m.since(VersionUnread) {
		return a
	}
	if !r.Unread {
		a.lastUse -= session.UseSlack
	}
	switch young := m.isYoung(r.Used); {
	case young && r.Unread && mostAreUnread:
		a.class = youngUnread
	case young:
		a.class = youngSession
	case r.Unread:
		a.class = idleUnread
	}
	return a
}

// nextAnonymous returns the anonymous session to evict next. Its class is noSession if the policies allow evicting none.
func (m *Machine) nextAnonymous() anonymousSession {
	next := anonymousSession{class: noSession}
	all, unread := m.evictables()
	var room [8]*session.Rule
	for db, d := range m.dbs {
		if !d.sessions.HasEvictable() {
			continue
		}
		consider := func(r session.Record, found bool) {
			if candidate := m.ranked(db, r, 2*unread > all); found && candidate.precedes(&next) {
				next = candidate
			}
		}
		for _, rule := range m.sessionRules().AppendEvictable(room[:0], &d.sessions) {
			switch {
			case !m.evictsAnonymous(db, rule):
			case m.since(VersionUnread):
				consider(d.sessions.LeastRecentOf(rule.Group, true))
				consider(d.sessions.LeastRecentOf(rule.Group, false))
			default:
				consider(d.sessions.LeastRecent(rule.Group))
			}
		}
	}
	return next
}

// evictsAnonymous reports whether a rule evicts anonymous sessions from a database. ANONYMOUS unread needs a user in that
// very database, because another one may hold another application with the same prefix.
func (m *Machine) evictsAnonymous(db int, rule *session.Rule) bool {
	tally := m.sessions.history.Tally(rule.Prefix)
	if rule.EvictsAnonymous {
		return tally.HadUser
	}
	return rule.EvictsUnread && (tally.HadUserIn(db) || m.dbs[db].sessions.Census(rule.Group).Sessions > 0)
}

// evictUnderRule handles a key under a session rule that the maxmemory-policy has chosen. If the key is a session, an
// idle anonymous session or an evictable fence goes in its place, provided that there is one.
func (m *Machine) evictUnderRule(db int, s slot) {
	chosen, _ := m.dbs[db].sessions.Get(idOf(&s))
	if chosen.Has(session.Foreign) {
		m.evictKey(db, s)
		return
	}
	if next := m.nextAnonymous(); next.isIdle() {
		m.evictAnonymous(next)
		return
	}
	if m.sessions.fences.Evict(m.rollback.add) {
		return
	}
	m.evictKey(db, s)
	if young := m.isYoung(int64(s.used) * 1000); !young || chosen.IsAnonymous() {
		m.sessionEvictions.noteAge(m.clock, young)
	}
	if !chosen.Unread {
		m.sessionEvictions.otherAt = m.clock
	} else if m.since(evictedCompanions) {
		m.evictSpringCompanions(db, m.ruleOf(s.key()), s)
	}
}

// evictAnonymous evicts the session that nextAnonymous has returned. If its record dates from before a change of the
// policies, it reindexes the key first, and evicts it only if it still comes next.
func (m *Machine) evictAnonymous(victim anonymousSession) {
	db, index := victim.db, &m.dbs[victim.db].sessions
	s := m.dbs[db].slotOf(victim.ID)
	if s.missing() { // only a damaged snapshot has a record without a key
		index.Delete(victim.ID, m.rollback.add)
		return
	}
	if index.Pass.Pending(victim.Hash) {
		m.reindexKey(db, s)
		next := m.nextAnonymous()
		if next.db != db || next.ID != victim.ID {
			return
		}
		victim, s = next, m.dbs[db].slotOf(victim.ID)
	}
	m.evictKey(db, s)
	m.sessionEvictions.noteAnonymous(m.clock, m.isYoung(victim.Used), victim.Unread)
	rule := m.ruleOf(s.key())
	if rule == nil || !m.since(evictedCompanions) { // again, only a damaged snapshot has a record without a rule
		return
	}
	m.evictSpringCompanions(db, rule, s)
	if !victim.Unread {
		m.sessions.history.EvictedRead(rule.Prefix, int64(m.clock), m.rollback.add)
	}
}

// useOf returns the time that the current use of a session counts for in session.Record.Used. It lies ahead only if
// further reads may go unrecorded: see session.UseSlack.
func (tx *Tx) useOf(k *sessionKey) int64 {
	now, countsAhead := int64(tx.m.steady(tx.now)), !k.next.Unread
	if !tx.m.since(VersionUnread) {
		countsAhead = k.indexed
	}
	if countsAhead {
		return now + session.UseSlack
	}
	return now
}

// isDueForSeen reports whether a read of a session must be replicated because it is the first, or to keep the
// session's place in the order of eviction. now is a time of the steady clock.
//
// While sessions are being evicted, the place may lag only briefly, because the sessions of a crawler that keeps its
// cookie count ahead too.
func (m *Machine) isDueForSeen(d *database, s *slot, now Millis) bool {
	if !d.sessions.HasEvictable() {
		return false
	}
	lag := Millis(session.UseSlack / 2)
	if m.sessionEvictions.anonymousAt+session.UseSlack > m.clock {
		lag = busyReadLag
	}
	r, _ := d.sessions.Get(idOf(s))
	return r.Used != 0 && (r.Unread || r.Used < int64(now+session.UseSlack-lag))
}

// busyReadLag is for how many milliseconds the reads of an anonymous session go unrecorded while others are being
// evicted.
const busyReadLag = 100
