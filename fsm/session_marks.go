package fsm

import (
	"bytes"
	"slices"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// This file keeps the mark in each session's value right: see session.Mark. The rules are:
//
//  1. A login gets a new mark, and so does a session under a new id. The marks of a stolen copy and of the original thus
//     differ as soon as either changes its id.
//  2. A save of the same user on the same key gets the stored mark back, whatever it has carried.
//  3. A value that names nobody has its mark replaced by session.LoggedOut.

// foundMark is the result of looking for the mark in a value.
type foundMark struct {
	session.Mark
	in    *scan.Path // the path whose root holds the mark; nil if the value has none
	alone bool       // the value holds nothing else
	work  int        // in instructions
}

// findMark reads the mark in a key's value. It also finds one in a value that is too large or too deep to be decoded.
func findMark(scanner *scan.Scanner, rule *session.Rule, s *slot) (found foundMark) {
	value, isString := bytesOf(s.value())
	if rule.Marks == session.NoMarks || !isString {
		return found
	}
	found.work = len(value) / searchShare
	if !rule.Path.MayHaveMark(value) {
		return found
	}
	isReadable := false
	for _, path := range rule.MarkPaths() {
		read := scanner.Mark(*path, value)
		found.work += read.Work / scanShare
		isReadable = isReadable || read.Readable
		if read.Number != 0 {
			found.Mark, found.in = session.Mark(read.Number), path
			found.alone = read.Alone && path == &rule.Path
			return found
		}
	}
	if !isReadable {
		found.Mark = oldestMarkIn(value)
	}
	return found
}

// oldestMarkIn returns the oldest mark of a login in a value that cannot be decoded, or 0. A user's text may imitate others.
func oldestMarkIn(value []byte) (oldest session.Mark) {
	for number := range scan.SearchMarks(value) {
		if mark := session.Mark(number); mark.IsLogin() && (oldest == 0 || mark.Token() < oldest.Token()) {
			oldest = mark
		}
	}
	return oldest
}

// searchShare is the number of bytes whose search for a text counts as one instruction.
const searchShare = 16

func (tx *Tx) markOf(rule *session.Rule, s *slot) foundMark {
	found := findMark(tx.scanner(), rule, s)
	tx.charge(found.work)
	return found
}

func (tx *Tx) hasMark(rule *session.Rule, s *slot) bool {
	if !tx.since(VersionDescent) {
		return tx.fencingTokenOf(rule, s).Number != 0
	}
	return tx.markOf(rule, s).Mark != 0
}

// trusted returns a mark with the oldest token in place of one that this cluster has not issued, which was forged or imported.
func (m *Machine) trusted(mark session.Mark) session.Mark {
	if mark.Token() > m.sessions.lastFencingToken {
		return mark.WithToken(foreignFencingToken)
	}
	return mark
}

// isMarkOf reports whether this cluster may have given a mark to a login on a key.
func (m *Machine) isMarkOf(mark session.Mark, key session.ID) bool {
	return mark.IsOf(key.Handle) && m.trusted(mark).Token() != foreignFencingToken
}

// mayHaveMark reports whether a key's value may have a mark before a write, which the write's own is then compared with.
func (tx *Tx) mayHaveMark(k *sessionKey) bool {
	if k.was.missing() || k.rule.Marks == session.NoMarks || !tx.since(VersionDescent) {
		return false
	}
	_, isString := bytesOf(k.was.value())
	return isString
}

// hadMark reports whether a key's value had the mark of a write before it. A save of the same user only needs the mark's text,
// which is much quicker to find.
func (tx *Tx) hadMark(k *sessionKey) bool {
	if k.mark.Mark == 0 || !tx.mayHaveMark(k) {
		return false
	}
	value, _ := bytesOf(k.was.value())
	text := scan.MarkText(uint64(k.mark.Mark))
	isSave := k.old.User != session.Nobody && k.next.User == k.old.User
	return bytes.Contains(value, text[:]) && (isSave || tx.markOf(k.rule, &k.was).Mark == k.mark.Mark)
}

// writeMark stores a mark in a string value. It reports whether the value could take it, and returns the work in instructions.
func (m *Machine) writeMark(db int, rule *session.Rule, s slot, mark session.Mark) (written bool, work int) {
	value, _ := bytesOf(s.value())
	marked, work := rule.WithMark(&m.sessions.scanner, value, mark)
	if marked != nil {
		m.replaceString(db, s, marked)
	}
	return marked != nil, work / scanShare
}

// replaceString changes a value on the store's initiative. It invalidates client-side caches itself, because the command that
// has led to the change, such as a failed SETNX, may signal none.
func (m *Machine) replaceString(db int, s slot, value []byte) {
	m.noteChange(s.keyBytes())
	m.dbs[db].put(slot{hash: s.hash, object: newObject(s.keyBytes(), &str{b: value}), deadline: s.deadline}, m.epoch)
}

// updateMark runs after a write that no fence has dropped, and gives the value the mark that it should have. It deletes an
// anonymous session that holds nothing but a mark, and reports whether the key still exists.
func (tx *Tx) updateMark(k *sessionKey, use keyUse) bool {
	logsIn := k.next.User != session.Nobody && k.next.User != k.old.User
	if logsIn && k.rule.Marks == session.MarkLogout {
		k.next.Set(session.Unmarked, k.mark.Mark == 0 && !k.was.missing() && tx.m.isFenced(k))
	}
	if _, isString := bytesOf(k.now.value()); !isString {
		return true
	}
	switch k.found.Outcome {
	case scan.None:
		return tx.markLoggedOut(k)
	case scan.User:
		tx.markLogin(k, use)
	}
	return true
}

// isFenced reports whether a user's session on a key has ended recently.
func (m *Machine) isFenced(k *sessionKey) bool {
	isActive := func(f session.Fence) bool { return !f.Dormant && f.User != session.Nobody }
	return slices.ContainsFunc(m.fencesOf(k.db, k.id), isActive)
}

// markLoggedOut is updateMark for a value that names nobody.
func (tx *Tx) markLoggedOut(k *sessionKey) bool {
	k.next.Set(session.Marked, false)
	if k.mark.alone && !k.next.Named { // on Redis the session would be empty, and most frameworks would have deleted it
		tx.m.deleteKey(k.db, k.id, k.now)
		return false
	}
	value, _ := bytesOf(k.now.value())
	loginNeedsIt := k.rule.Marks == session.MarkLogout && len(value) > 0 && tx.m.isFenced(k)
	if k.mark.IsLogin() || k.mark.Mark == 0 && loginNeedsIt {
		_, work := tx.m.writeMark(k.db, k.rule, k.now, session.LoggedOut)
		tx.charge(work)
	}
	return true
}

// markLogin is updateMark for a value that names a user.
func (tx *Tx) markLogin(k *sessionKey, use keyUse) {
	m, isSave := tx.m, k.next.User == k.old.User
	var wanted session.Mark
	switch {
	case isSave && k.hasStoredMark:
		wanted = k.mark.Mark
	case isSave && use.mayLogIn():
		wanted = tx.storedMark(k)
	case !use.mayLogIn() && !m.predatesFence(k): // an import keeps its value
		wanted = k.mark.Mark
	}
	if !m.isMarkOf(wanted, k.id) {
		wanted = session.NewMark(k.id.Handle, m.nextFencingToken())
	}
	written := wanted == k.mark.Mark
	if !written {
		var work int
		written, work = m.writeMark(k.db, k.rule, k.now, wanted)
		tx.charge(work)
	}
	k.next.Set(session.Marked, written || k.mark.IsLogin())
}

// storedMark returns the mark that a live session has had before a save, or 0. It decodes nothing, because any mark that the
// cluster may have given to the key will do.
func (tx *Tx) storedMark(k *sessionKey) session.Mark {
	value, _ := bytesOf(k.was.value())
	tx.charge(len(value) / searchShare)
	for number := range scan.SearchMarks(value) {
		if tx.m.isMarkOf(session.Mark(number), k.id) {
			return session.Mark(number)
		}
	}
	return 0
}

func (m *Machine) predatesFence(k *sessionKey) bool {
	return slices.ContainsFunc(m.fencesOf(k.db, k.id), func(f session.Fence) bool { return k.mark.Token() < f.Since })
}

// backfillMark is updateMark for a session that predates its policy, and returns the work in instructions. It cannot wait for
// the next write, because a late write carries what its request has read before that.
func (m *Machine) backfillMark(db int, rule *session.Rule, s slot) (work int) {
	index := &m.dbs[db].sessions
	r, _ := index.Get(idOf(&s))
	_, isString := bytesOf(s.value())
	if !isString || r.Named || r.Unreadable || m.withholdsFencingTokens(rule) {
		return sessionWork
	}
	found := findMark(&m.sessions.scanner, rule, &s)
	wanted := found.Mark
	switch {
	case r.User == session.Nobody && found.IsLogin():
		wanted = session.LoggedOut
	case r.User != session.Nobody && !m.isMarkOf(found.Mark, r.ID):
		wanted = session.NewMark(r.Handle, m.nextFencingToken())
	}
	written := false
	if wanted != found.Mark || wanted.IsLogin() && found.in != rule.MarkPaths()[0] {
		written, work = m.writeMark(db, rule, s, wanted)
	}
	if written {
		m.signalModifiedByStore(db, s.keyBytes())
	}
	r.Set(session.Marked, r.User != session.Nobody && (written || found.IsLogin()))
	index.Put(r, m.rollback.add)
	return work + sessionWork + found.work
}
