package fsm

import (
	"bytes"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// nextFencingToken returns a fencing token (the manual's "mark"; see session.Fence) that is greater than all earlier
// ones. It is at least the log's clock, so it also exceeds the tokens in sessions imported from another cluster.
func (m *Machine) nextMark() uint64 {
	old := m.sessions.lastMark
	m.sessions.lastMark = max(old+1, uint64(m.clock))
	m.rollback.add(func() { m.sessions.lastMark = old })
	return m.sessions.lastMark
}

// withholdsFencingTokens reports whether a rule has a MARK policy but writes no fencing tokens, because its fence is in
// a trial (dry run).
func (m *Machine) withholdsMarks(rule *session.Rule) bool {
	return rule.Observes && rule.Marks != session.NoMarks && m.since(unmarkedTrials)
}

// readFencingToken returns the fencing token in a key's value. A number above the last one that this cluster has issued
// was forged or imported, and is replaced by foreignFencingToken, which counts as the oldest.
func (m *Machine) readMark(scanner *scan.Scanner, rule *session.Rule, s *slot) scan.Mark {
	value, isString := bytesOf(s.value())
	if rule.Marks == session.NoMarks || !isString {
		return scan.Mark{}
	}
	mark := scanner.Mark(rule.Path, value)
	if mark.Number > m.sessions.lastMark {
		mark.Number = foreignMark
	}
	return mark
}

const (
	foreignMark = 1 // stands for any token that this cluster cannot have issued
	firstMark   = 2 // the lowest token that counts as issued by this cluster
)

// fencingTokenOf is readFencingToken for a command, which it charges for the scan.
func (tx *Tx) markOf(rule *session.Rule, s *slot) scan.Mark {
	mark := tx.m.readMark(tx.scanner(), rule, s)
	tx.charge(mark.Work / scanShare)
	return mark
}

// writeFencingToken stores a new fencing token in a string value, if the value's format can take one. It reports
// whether it did, and returns the work in instructions.
func (m *Machine) writeMark(db int, rule *session.Rule, s slot) (written bool, work int) {
	value, _ := bytesOf(s.value())
	marked, work := m.sessions.scanner.WithMark(rule.Path, value, m.nextMark())
	if marked != nil {
		m.noteChange(s.keyBytes()) // invalidate caches: the command itself may have changed nothing, like a failed SETNX
		m.dbs[db].put(slot{hash: s.hash, object: newObject(s.keyBytes(), &str{b: marked}), deadline: s.deadline}, m.epoch)
	}
	return marked != nil, work / scanShare
}

// updateFencingToken runs after a write that no fence has dropped. Where needed, it stores a fresh fencing token in the
// value, so that the next login on the key passes the fences and a late write does not. It deletes an anonymous session
// that holds nothing but a token, and reports whether the key still exists.
func (tx *Tx) keepMark(k *sessionKey) bool {
	if tx.m.withholdsMarks(k.rule) {
		tx.m.withholdMark(k)
		return true
	}
	value, isString := bytesOf(k.now.value())
	anonymous := k.next.User == session.Nobody
	marksUser := k.rule.Marks == session.MarkLogin && !anonymous && !k.next.Named
	needed := marksUser
	least := uint64(firstMark) // the lowest token that passes all of the key's fences
	for _, f := range tx.m.fencesOf(k.db, k.id) {
		if !f.Dormant && f.User != session.Nobody {
			needed = needed || !f.Marked || k.rule.Marks != session.MarkLogin
			least = max(least, f.Since)
		}
	}
	logsIn := !anonymous && k.next.User != k.old.User && !k.was.missing()
	if !isString {
		k.next.Set(session.Unmarked, k.next.Has(session.Unmarked) || logsIn && least > firstMark)
		return true
	}
	if !needed && least == firstMark && !(anonymous && bytes.Contains(value, []byte(scan.MarkName))) {
		return true
	}
	mark := tx.markOf(k.rule, &k.now)
	if !mark.Readable {
		return true
	}
	if anonymous && mark.Alone { // on Redis the session would be empty, and most frameworks would have deleted it
		tx.m.deleteKey(k.db, k.id, k.now)
		return false
	}
	marked := mark.Number != 0
	if logsIn {
		k.next.Set(session.Unmarked, !marked && !marksUser)
	}
	if mark.Number < least && (needed || marked) {
		var work int
		marked, work = tx.m.writeMark(k.db, k.rule, k.now)
		tx.charge(work)
	}
	k.next.Set(session.Marked, marksUser && marked)
	return true
}

// withholdFencingToken replaces updateFencingToken during a trial (dry run). It writes no token, and makes the key's
// fences Blind if the next login would have needed one.
func (m *Machine) withholdMark(k *sessionKey) {
	k.next.Set(session.Marked, false) // the reindexing pass at the end of the trial checks the value again
	if k.rule.Marks != session.MarkLogout || !k.was.missing() || k.next.User != session.Nobody {
		return
	}
	for _, f := range m.fencesOf(k.db, k.id) { // the session id is in use again, but lacks the token that the next login needs
		f.Blind = f.User != session.Nobody && f.Since != 0
		m.sessions.fences.Add(f, m.rollback.add)
	}
}

// backfillFencingToken gives a fencing token to a logged-in session that predates the policy MARK login, and returns
// the work in instructions. It cannot wait for the next write: PHP saves a session only when it changes, so the next
// login on the session's id would be mistaken for a late write.
func (m *Machine) markAdopted(db int, rule *session.Rule, s slot) (work int) {
	index := &m.dbs[db].sessions
	r, _ := index.Get(idOf(&s))
	if r.User == session.Nobody || r.Named || r.Has(session.Marked) || m.withholdsMarks(rule) {
		return sessionWork
	}
	mark := m.readMark(&m.sessions.scanner, rule, &s)
	marked := mark.Number > foreignMark
	if !marked && mark.Readable {
		marked, work = m.writeMark(db, rule, s)
		if marked {
			m.touchUnasked(db, s.keyBytes())
		}
	}
	r.Set(session.Marked, marked)
	index.Put(r, m.rollback.add)
	return work + sessionWork + mark.Work/scanShare
}

// releaseIDForLogin handles a dropped write that may have been a real login, because its application discards fencing
// tokens or its value cannot take one. It ends the session that the key holds, so that the user's next attempt gets a
// new session id. It does so only if that session is anonymous or has the trait session.Unmarked.
func (tx *Tx) freeForLogin(k *sessionKey) {
	fenced := k.cause == session.Late || k.cause == session.Unreadable
	if !fenced || k.rule.Marks == session.NoMarks || k.was.missing() {
		return
	}
	if k.mark != 0 && k.mark != tx.markOf(k.rule, &k.was).Number {
		return // the write carries a token other than the stored one, so it really was late
	}
	held := findUser(&tx.m.sessions.scanner, k.rule, &k.was)
	tx.charge(held.Work / scanShare)
	anonymous := k.old.User == session.Nobody && (held.Outcome == scan.None || k.next.Named)
	if anonymous || k.old.Has(session.Unmarked) {
		tx.m.endSession(k.db, k.rule, k.old, k.was)
	}
}
