package fsm

import (
	"bytes"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// nextFencingToken returns a fencing token (the manual's "mark"; see session.Fence) that is greater than all earlier
// ones. It is at least the log's clock, so it also exceeds the tokens in sessions imported from another cluster.
func (m *Machine) nextFencingToken() uint64 {
	old := m.sessions.lastFencingToken
	m.sessions.lastFencingToken = max(old+1, uint64(m.clock))
	m.rollback.add(func() { m.sessions.lastFencingToken = old })
	return m.sessions.lastFencingToken
}

// withholdsFencingTokens reports whether a rule has a MARK policy but writes no fencing tokens, because its fence is in
// a trial (dry run).
func (m *Machine) withholdsFencingTokens(rule *session.Rule) bool {
	return rule.Observes && rule.Marks != session.NoMarks && m.since(tokenlessTrials)
}

// readFencingToken returns the fencing token in a key's value. A number above the last one that this cluster has issued
// was forged or imported, and is replaced by foreignFencingToken, which counts as the oldest.
func (m *Machine) readFencingToken(scanner *scan.Scanner, rule *session.Rule, s *slot) scan.Mark {
	value, isString := bytesOf(s.value())
	if rule.Marks == session.NoMarks || !isString {
		return scan.Mark{}
	}
	token := scanner.Mark(rule.Path, value)
	if token.Number > m.sessions.lastFencingToken {
		token.Number = foreignFencingToken
	}
	return token
}

const (
	foreignFencingToken = 1 // stands for any token that this cluster cannot have issued
	firstFencingToken   = 2 // the lowest token that counts as issued by this cluster
)

// fencingTokenOf is like readFencingToken, and counts the scan of the value towards the work limit of the current
// script or request.
func (tx *Tx) fencingTokenOf(rule *session.Rule, s *slot) scan.Mark {
	token := tx.m.readFencingToken(tx.scanner(), rule, s)
	tx.charge(token.Work / scanShare)
	return token
}

// writeFencingToken stores a new fencing token in a string value, if the value's format can take one. It reports
// whether it did, and returns the work in instructions.
func (m *Machine) writeFencingToken(db int, rule *session.Rule, s slot) (written bool, work int) {
	value, _ := bytesOf(s.value())
	withToken, work := m.sessions.scanner.WithMark(rule.Path, value, m.nextFencingToken())
	if withToken != nil {
		// Invalidate client-side caches here, because the command that led to the new token, such as a failed SETNX,
		// may signal no change itself.
		m.noteChange(s.keyBytes())
		m.dbs[db].put(slot{hash: s.hash, object: newObject(s.keyBytes(), &str{b: withToken}), deadline: s.deadline}, m.epoch)
	}
	return withToken != nil, work / scanShare
}

// updateFencingToken runs after a write that no fence has dropped. Where needed, it stores a fresh fencing token in the
// value, so that the next login on the key passes the fences and a late write does not. It deletes an anonymous session
// that holds nothing but a token, and reports whether the key still exists.
func (tx *Tx) updateFencingToken(k *sessionKey) bool {
	if tx.m.withholdsFencingTokens(k.rule) {
		tx.m.withholdFencingToken(k)
		return true
	}
	value, isString := bytesOf(k.now.value())
	anonymous := k.next.User == session.Nobody
	loginNeedsToken := k.rule.Marks == session.MarkLogin && !anonymous && !k.next.Named
	needed := loginNeedsToken
	least := uint64(firstFencingToken) // the lowest token that passes all of the key's fences
	for _, f := range tx.m.fencesOf(k.db, k.id) {
		if !f.Dormant && f.User != session.Nobody {
			needed = needed || !f.Marked || k.rule.Marks != session.MarkLogin
			least = max(least, f.Since)
		}
	}
	logsIn := !anonymous && k.next.User != k.old.User && !k.was.missing()
	if !isString {
		k.next.Set(session.Unmarked, k.next.Has(session.Unmarked) || logsIn && least > firstFencingToken)
		return true
	}
	if !needed && least == firstFencingToken && !(anonymous && bytes.Contains(value, []byte(scan.MarkName))) {
		return true
	}
	token := tx.fencingTokenOf(k.rule, &k.now)
	if !token.Readable {
		return true
	}
	if anonymous && token.Alone {
		// The session holds only its fencing token. On Redis it would be empty, and most frameworks would have deleted
		// it.
		tx.m.deleteKey(k.db, k.id, k.now)
		return false
	}
	withToken := token.Number != 0
	if logsIn {
		k.next.Set(session.Unmarked, !withToken && !loginNeedsToken)
	}
	if token.Number < least && (needed || withToken) {
		var work int
		withToken, work = tx.m.writeFencingToken(k.db, k.rule, k.now)
		tx.charge(work)
	}
	k.next.Set(session.Marked, loginNeedsToken && withToken)
	return true
}

// withholdFencingToken replaces updateFencingToken during a trial (dry run). It writes no fencing token. If the next
// login would have needed one, it sets Blind on the key's fences, so that they never drop that login.
func (m *Machine) withholdFencingToken(k *sessionKey) {
	// record that the value has no fencing token; the reindexing pass after the trial (dry run) checks it again
	k.next.Set(session.Marked, false)
	if k.rule.Marks != session.MarkLogout || !k.was.missing() || k.next.User != session.Nobody {
		return
	}
	for _, f := range m.fencesOf(k.db, k.id) { // the session id is in use again, but lacks the fencing token that the next login needs
		f.Blind = f.User != session.Nobody && f.Since != 0
		m.sessions.fences.Add(f, m.rollback.add)
	}
}

// backfillFencingToken gives a fencing token to a logged-in session that predates the policy MARK login, and returns
// the work in instructions. It cannot wait for the next write: PHP saves a session only when it changes, so the next
// login on the session's id would be mistaken for a late write.
func (m *Machine) backfillFencingToken(db int, rule *session.Rule, s slot) (work int) {
	index := &m.dbs[db].sessions
	r, _ := index.Get(idOf(&s))
	if r.User == session.Nobody || r.Named || r.Has(session.Marked) || m.withholdsFencingTokens(rule) {
		return sessionWork
	}
	token := m.readFencingToken(&m.sessions.scanner, rule, &s)
	withToken := token.Number > foreignFencingToken
	if !withToken && token.Readable {
		withToken, work = m.writeFencingToken(db, rule, s)
		if withToken {
			m.signalModifiedByStore(db, s.keyBytes())
		}
	}
	r.Set(session.Marked, withToken)
	index.Put(r, m.rollback.add)
	return work + sessionWork + token.Work/scanShare
}

// releaseIDForLogin handles a dropped write that may have been a real login, because its application discards fencing
// tokens or its value cannot take one. It ends the session that the key holds, so that the framework gives the user's
// next attempt a new session id. It does so only if that session is anonymous, or if its own login had no token either
// (session.Unmarked).
func (tx *Tx) releaseIDForLogin(k *sessionKey) {
	fenced := k.cause == session.Late || k.cause == session.Unreadable
	if !fenced || k.rule.Marks == session.NoMarks || k.was.missing() {
		return
	}
	if k.token != 0 && k.token != tx.fencingTokenOf(k.rule, &k.was).Number {
		return // the dropped write carries a fencing token other than the stored one, so it was a late write and not a login
	}
	held := findUser(&tx.m.sessions.scanner, k.rule, &k.was)
	tx.charge(held.Work / scanShare)
	anonymous := k.old.User == session.Nobody && (held.Outcome == scan.None || k.next.Named)
	if anonymous || k.old.Has(session.Unmarked) {
		tx.m.endSession(k.db, k.rule, k.old, k.was, tx.ending(endings.Fence))
	}
}
