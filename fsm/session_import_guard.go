package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

// This file keeps an import from reviving a session that has ended on purpose. A fence does that for minutes, whereas the
// history of endings does it for days. The check runs in the entry that would store the session, so no revoke can slip in
// between.
//
// A revoke finds no session that a flush has taken or an import has yet to bring. The history therefore also records the
// revoke itself, as an order.

// recordOrder records a revoke, for the sessions that the cluster lacks at the moment: those of an import, and those that a
// running request is about to save. The order covers only the prefixes and databases in which the client may delete all keys.
func (tx *Tx) recordOrder(f *sessionFilter, args [][]byte) {
	if !tx.since(guardedImports) {
		return
	}
	e := endings.Entry{At: int64(tx.now), Cause: endings.UserOrder, User: f.user[0], Began: f.before}
	e.Command, e.By = tx.command.FullName(), tx.author
	if e.Began != 0 {
		e.Began += 999 // the history keeps whole seconds, and must not spare more than the revoke
	}
	if f.except != nil {
		e.Handle = *f.except
	}
	if f.handle != nil {
		e.Cause, e.Handle = endings.KeyOrder, *f.handle
	}
	record := func(prefix string, db int) bool {
		tx.charge(visitWork)
		if !tx.mayUse(args, db, []byte(prefix), "access", "delete") {
			return false
		}
		e.Prefix, e.DB, e.AllDatabases = prefix, uint8(max(db, 0)), db < 0
		tx.m.record(e)
		if f.handle == nil {
			tx.m.addRevocation(f, prefix, db)
		} else {
			tx.m.finalizeFences(f, db)
		}
		return true
	}
	for _, prefix := range tx.prefixesOf(f, args) {
		if record(prefix, f.db) || f.db >= 0 || !tx.user.LimitsDatabases() {
			continue
		}
		for db := range tx.m.dbs {
			record(prefix, db)
		}
	}
}

// prefixesOf returns the prefixes for which a revoke may need an order. The empty prefix stands for all.
func (tx *Tx) prefixesOf(f *sessionFilter, args [][]byte) (prefixes []string) {
	switch {
	case f.prefix != nil:
		return []string{*f.prefix}
	case tx.mayDeleteAll(f, args):
		return []string{""}
	}
	for _, rule := range tx.m.sessionRules().All() {
		prefixes = append(prefixes, rule.Prefix)
	}
	return prefixes
}

// covers reports whether an order selects the session of a record, as far as the order's options go.
func covers(order *endings.Entry, db int, rule *session.Rule, r *session.Record) bool {
	isSelected := (order.Handle == r.Handle) == (order.Cause == endings.KeyOrder)
	isInScope := slices.Contains([]string{"", rule.App, rule.Prefix}, order.Prefix)
	isOldEnough := order.Began == 0 || r.Adopted || r.Began < order.Began
	return isSelected && isInScope && isOldEnough && (order.AllDatabases || int(order.DB) == db)
}

// importedSession describes a session that an import is about to store.
type importedSession struct {
	*sessionKey
	began int64 // the login in Unix milliseconds, or 0 if the import does not know it
	undo  undoneEndings
}

// undoneEndings selects the endings that an import is meant to take back. The zero value selects none.
type undoneEndings struct {
	from, to int64  // the times of the first and the last, in Unix milliseconds
	token    uint64 // the import knows the cause of each fence up to this fencing token
}

func (u undoneEndings) has(e *endings.Entry) bool { return u.from <= e.At && e.At <= u.to }

// importLookupWork is the cost of a lookup for an import, in instructions, apart from what depends on the history's size.
const (
	importLookupWork   = 200
	lookupBytesPerWork = 256 << 10
)

// sessionPast is what the history knows of a session that an import brings.
type sessionPast struct {
	last   endings.Entry   // its latest ending, or the undoing of that; the time is 0 if there is none
	orders []endings.Entry // the revokes that select it, if it existed
	losses []int64         // the times of the flushes, restores and mass evictions that may have taken it

	massEnding int64 // when the first mass ending began that may have ended it on purpose, or 0
}

func (tx *Tx) pastOf(s importedSession) (past sessionPast) {
	history, r := &tx.m.sessions, s.next
	r.Adopted = r.Adopted || s.began == 0
	note := func(e endings.Entry) bool {
		tx.charge(visitWork)
		isOwn := e.Handle == r.Handle && int(e.DB) == s.db && (r.User == session.Nobody || e.User == r.User[0])
		switch {
		case e.Until != 0:
			past.noteTrace(&e)
		case e.Unlisted:
			past.losses = append(past.losses, e.At)
		case e.Cause.IsOrder():
			mayBeLoggedIn := r.User != session.Nobody || r.Unreadable
			isOfUser := e.User == r.User[0] || e.User == 0 || r.User == session.Nobody
			if isOfUser && (mayBeLoggedIn || e.Cause == endings.KeyOrder) && covers(&e, s.db, s.rule, &r) {
				past.orders = append(past.orders, e)
			}
		case e.Cause == endings.Dropped, e.Cause == endings.Blocked, e.Cause == endings.Continued, !isOwn:
		case e.At > past.last.At, e.At == past.last.At && e.Cause.IsDeliberate():
			past.last = e
		}
		return true
	}
	tx.charge(importLookupWork + history.endings.Bytes()/lookupBytesPerWork)
	history.deletions.Find(endings.Query{Handle: r.Handle})(note)
	history.endings.Concerning(r.Handle, r.User)(note)
	return past
}

// noteTrace takes in the trace of a mass ending, which may have included the session.
func (past *sessionPast) noteTrace(e *endings.Entry) {
	switch {
	case e.Cause.IsDeliberate():
		past.massEnding = min(cmp.Or(past.massEnding, e.At), e.At)
	case e.Cause == endings.Eviction, e.Cause == endings.Flush, e.Cause == endings.Restore:
		past.losses = append(past.losses, e.At, e.Until)
	}
}

// isRevokedBy reports whether a session existed when an order was given, and has not been seen alive since.
func (past *sessionPast) isRevokedBy(order *endings.Entry, began int64) bool {
	if order.At < max(past.last.At, began) {
		return false
	}
	wasLost := past.last.At != 0 || slices.ContainsFunc(past.losses, func(at int64) bool { return at <= order.At })
	if order.Cause == endings.UserOrder && order.User == 0 {
		mayHaveEnded := past.massEnding != 0 && past.massEnding <= order.At
		return wasLost || mayHaveEnded // a REVOKEALL in a cluster that was tried out must not keep out the first import
	}
	mayBeLater := began == 0 && slices.ContainsFunc(past.losses, func(at int64) bool { return at > order.At })
	return wasLost || !mayBeLater
}

// mayRemainOf reports whether an imported session can be what a logout has left on its key, such as a cart without a user.
func (s importedSession) mayRemainOf(e *endings.Entry) bool {
	isAnonymous := s.rule.User != "" && s.next.User == session.Nobody && !s.next.Unreadable
	return isAnonymous && e.Cause == endings.Logout && (s.began == 0 || s.began == e.At)
}

// revives reports whether storing an imported session would revive one that has ended on purpose. undoes reports whether
// it would take back an ending, as the import has asked for.
func (tx *Tx) revives(s importedSession) (revives, undoes bool) {
	isLive := s.old.User != session.Nobody && s.old.User == s.next.User
	if !tx.since(guardedImports) || !tx.m.keepsHistory() || isLive {
		return false, false
	}
	past := tx.pastOf(s)
	causes := slices.DeleteFunc(past.orders, func(order endings.Entry) bool { return !past.isRevokedBy(&order, s.began) })
	if past.last.At != 0 && past.last.At >= s.began && past.last.Cause.IsDeliberate() && !s.mayRemainOf(&past.last) {
		causes = append(causes, past.last)
	}
	revives = slices.ContainsFunc(causes, func(e endings.Entry) bool { return !s.undo.has(&e) })
	return revives, len(causes) > 0 && !revives
}

// refusesImport reports whether the write in k is an import's, and would revive a session.
func (tx *Tx) refusesImport(k *sessionKey, use keyUse) bool {
	if use&importsKey == 0 || k.source {
		return false
	}
	revives, _ := tx.revives(importedSession{sessionKey: k})
	return revives
}
