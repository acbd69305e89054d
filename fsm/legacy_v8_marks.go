package fsm

import (
	"bytes"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// This file has the marks of cluster versions 4 to 8, which are bare fencing tokens, and count only on their own key.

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
		m.replaceString(db, s, withToken)
	}
	return withToken != nil, work / scanShare
}

// updateFencingToken runs after a write that no fence has dropped. Where needed, it stores a fresh fencing token in the
// value, so that the next login on the key passes the fences and a late write does not. It deletes an anonymous session
// that holds nothing but a token, and reports whether the key still exists.
func (tx *Tx) updateFencingToken(k *sessionKey) bool {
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
