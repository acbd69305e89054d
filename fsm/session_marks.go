package fsm

import (
	"bytes"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// nextMark returns a number above all earlier ones. It is no less than the time, so it also exceeds the marks in sessions
// that were imported from another cluster.
func (m *Machine) nextMark() uint64 {
	old := m.sessions.lastMark
	m.sessions.lastMark = max(old+1, uint64(m.clock))
	m.rollback.add(func() { m.sessions.lastMark = old })
	return m.sessions.lastMark
}

// withholdsMarks reports whether a rule would write marks, were it not in a trial.
func (m *Machine) withholdsMarks(rule *session.Rule) bool {
	return rule.Observes && rule.Marks != session.NoMarks && m.since(unmarkedTrials)
}

// readMark returns the mark of a key's value. One that this cluster cannot have given counts as the oldest.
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
	foreignMark = 1 // stands for any mark of another cluster
	firstMark   = 2 // is the lowest that counts as this cluster's
)

func (tx *Tx) markOf(rule *session.Rule, s *slot) scan.Mark {
	mark := tx.m.readMark(tx.scanner(), rule, s)
	tx.charge(mark.Work / scanShare)
	return mark
}

// writeMark gives a string a new mark, if its format can take one.
func (m *Machine) writeMark(db int, rule *session.Rule, s slot) (written bool, work int) {
	value, _ := bytesOf(s.value())
	marked, work := m.sessions.scanner.WithMark(rule.Path, value, m.nextMark())
	if marked != nil {
		m.noteChange(s.keyBytes()) // the command may have changed nothing, as a failed SETNX
		m.dbs[db].put(slot{hash: s.hash, object: newObject(s.keyBytes(), &str{b: marked}), deadline: s.deadline}, m.epoch)
	}
	return marked != nil, work / scanShare
}

// keepMark gives a value that was just written the mark with which the next login on its key passes the fences, and a
// late write does not. It reports whether the key still exists.
func (tx *Tx) keepMark(k *sessionKey) bool {
	if tx.m.withholdsMarks(k.rule) {
		tx.m.withholdMark(k)
		return true
	}
	value, isString := bytesOf(k.now.value())
	anonymous := k.next.User == session.Nobody
	marksUser := k.rule.Marks == session.MarkLogin && !anonymous && !k.next.Named
	needed := marksUser
	least := uint64(firstMark) // a mark below it was given before one of the fences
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

// withholdMark is keepMark during a trial.
func (m *Machine) withholdMark(k *sessionKey) {
	k.next.Set(session.Marked, false) // the pass at the end of the trial looks again
	if k.rule.Marks != session.MarkLogout || !k.was.missing() || k.next.User != session.Nobody {
		return
	}
	for _, f := range m.fencesOf(k.db, k.id) { // the id is in use again, without the mark that the next login needs
		f.Blind = f.User != session.Nobody && f.Since != 0
		m.sessions.fences.Add(f, m.rollback.add)
	}
}

// markAdopted gives a session that is older than MARK login its mark, and returns its work. PHP saves a session only when
// it changes, so waiting for a write would leave the next login on its id to be taken for a late write.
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

// freeForLogin follows a dropped write that may have been a login, because its application discards marks or its value
// cannot take one. It ends the session that the key holds, so that the next attempt gets a new id.
func (tx *Tx) freeForLogin(k *sessionKey) {
	fenced := k.cause == session.Late || k.cause == session.Unreadable
	if !fenced || k.rule.Marks == session.NoMarks || k.was.missing() {
		return
	}
	if k.mark != 0 && k.mark != tx.markOf(k.rule, &k.was).Number {
		return // it has a mark that the key has not, so it was late
	}
	held := findUser(&tx.m.sessions.scanner, k.rule, &k.was)
	tx.charge(held.Work / scanShare)
	anonymous := k.old.User == session.Nobody && (held.Outcome == scan.None || k.next.Named)
	if anonymous || k.old.Has(session.Unmarked) {
		tx.m.endSession(k.db, k.rule, k.old, k.was)
	}
}
