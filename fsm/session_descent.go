package fsm

import (
	"cmp"
	"math"
	"slices"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// descent says from which earlier sessions a written value stems, so that a revoke can end what descends from a user's.
//
// A value stems from the session that its key holds, and from the one that its mark leads to: see session.Mark. If that has
// the same user, the write continues it under a new id. If it has another user, whose id the value still holds, that user
// is an origin of the new session, as in an impersonation. A logout ends all descent, because it replaces the mark.
//
// A revoke of a user ends the sessions that have that user or that origin, and drops the writes that would create such
// sessions from what was read before: see session.Fence.Final and session.Revocation.
type descent struct {
	mark          foundMark // the mark in the written value
	hasStoredMark bool      // the key's value had that mark before the write, so the write may stem from it

	origins     []session.User
	continues   bool     // the write gives a session a new id
	predecessor ancestor // that session, if continues is set
	isRevoked   bool     // the write descends from a session that the store has ended
}

// ancestor is a session from which a written value may stem.
type ancestor struct {
	user    session.User
	handle  session.Handle // of its key, if a mark leads there
	began   int64          // the login, or 0 if it is unknown
	adopted bool           // as in session.Record
	isLive  bool           // its key still exists, and is not the written one
	endedAt uint64         // if the store has ended it, the fencing token of that; otherwise 0
}

// traceDescent fills k.descent for a write, and passes the time of the login on to a session's new id. source is the key
// from which the value was moved, or nil.
func (tx *Tx) traceDescent(k, source *sessionKey, use keyUse) {
	index := &tx.m.dbs[k.db].sessions
	k.mark = tx.markOf(k.rule, &k.now)
	k.hasStoredMark = tx.hadMark(k)
	k.origins = index.Origins(k.id)
	if k.carried && source != nil {
		k.origins = tx.m.dbs[source.db].sessions.Origins(source.id)
	}
	isSave := k.next.User == k.old.User
	mayAddOrigin := !k.hasStoredMark && int64(tx.now)-k.next.Began < session.RequestMillis
	switch {
	case k.next.User == session.Nobody && k.found.Outcome == scan.Unreadable:
		k.isRevoked = slices.ContainsFunc(tx.markedAncestors(k), func(a ancestor) bool { return a.endedAt != 0 })
	case k.next.User == session.Nobody:
		k.origins = nil
	case k.found.Outcome != scan.User || k.carried:
	case !isSave || len(k.origins) > 0 || mayAddOrigin:
		tx.traceLogin(k, use)
	}
}

// traceLogin is traceDescent for a value that names a user.
func (tx *Tx) traceLogin(k *sessionKey, use keyUse) {
	isSave, known := k.next.User == k.old.User, k.origins
	ancestors := append(tx.markedAncestors(k), tx.m.earlierUsers(k)...)
	self := slices.IndexFunc(ancestors, func(a ancestor) bool { return a.user == k.next.User && a.began != 0 })
	k.continues = !isSave && self >= 0 && use.mayLogIn()
	if k.continues {
		k.next.Began, k.next.Adopted = min(ancestors[self].began, k.next.Began), ancestors[self].adopted
		k.next.Set(session.Continued, ancestors[self].isLive)
		k.predecessor = ancestors[self]
	}
	isAfterLogout := k.mark.Mark == session.LoggedOut || k.mark.Mark == 0 && tx.m.isFenced(k)
	trustsNames := !isAfterLogout && !k.continues && !(isSave && k.hasStoredMark)
	var work int
	k.origins, work = originsIn(tx.scanner(), k.rule, &k.now, k.next.User, ancestors, trustsNames)
	tx.charge(work)
	if !use.mayLogIn() {
		return
	}
	users := slices.DeleteFunc(slices.Clone(k.origins), func(user session.User) bool { return slices.Contains(known, user) })
	if !isSave {
		users = append(users, k.next.User)
	}
	k.isRevoked = slices.ContainsFunc(users, func(user session.User) bool { return tx.revokes(k, user, ancestors) })
}

// markedAncestors returns the sessions that the mark of a write leads to, those that have ended first.
func (tx *Tx) markedAncestors(k *sessionKey) (all []ancestor) {
	if !k.mark.IsLogin() || k.hasStoredMark {
		return nil
	}
	m, d, mark := tx.m, tx.m.dbs[k.db], tx.m.trusted(k.mark.Mark)
	for f := range m.sessions.fences.From(mark.FirstHandle()) {
		if !mark.IsOf(f.Handle) {
			break
		}
		tx.charge(visitWork)
		if int(f.DB) != k.db || f.Until <= m.fenceClock() || mark.Token() >= f.Since {
			continue
		}
		a := ancestor{user: f.User, handle: f.Handle, began: f.Began}
		if f.Final && !f.Dormant {
			a.endedAt = f.Since
		}
		all = append(all, a)
	}
	for r := range d.sessions.From(mark.FirstHandle()) {
		if !mark.IsOf(r.Handle) {
			break
		}
		tx.charge(visitWork)
		if r.ID == k.id || r.User == session.Nobody {
			continue
		}
		a := ancestor{user: r.User, handle: r.Handle, began: r.Began, adopted: r.Adopted, isLive: true}
		if _, _, isRevoked := d.revokedRecord(r); isRevoked {
			a.endedAt = math.MaxUint64 // its fence is yet to be set
		}
		all = append(all, a)
		for _, user := range d.sessions.Origins(r.ID) {
			all = append(all, ancestor{user: user, endedAt: a.endedAt})
		}
	}
	return all
}

// earlierUsers returns the users that the key of a write has had since its last logout.
func (m *Machine) earlierUsers(k *sessionKey) (all []ancestor) {
	if k.old.User == session.Nobody {
		return nil
	}
	for _, user := range append(m.dbs[k.db].sessions.Origins(k.id), k.old.User) {
		all = append(all, ancestor{user: user})
	}
	for _, f := range m.fencesOf(k.db, k.id) {
		if f.Dormant {
			all = append(all, ancestor{user: f.User})
		}
	}
	return all
}

// originsIn returns the users other than its own whose ids a session's value holds, and the work in instructions. Only the
// users of ancestors count, and if trustsNames is set, those in an entry that is named for an impersonator.
func originsIn(scanner *scan.Scanner, rule *session.Rule, s *slot, own session.User, ancestors []ancestor, trustsNames bool) (origins []session.User, work int) {
	hasOthers := slices.ContainsFunc(ancestors, func(a ancestor) bool { return a.user != own })
	if !hasOthers && !trustsNames {
		return nil, 0
	}
	value, _ := bytesOf(s.value())
	if h, isHash := s.value().(*hash); isHash {
		field, _ := h.get([]byte(rule.Field))
		value = field.value
	}
	scanned := scanner.IDs(rule.Path, value, func(l scan.Leaf) {
		isNamed := trustsNames && session.NamesImpersonator(l)
		if !isNamed && !hasOthers || rule.IsGuest(l.Text) {
			return
		}
		work += visitWork * (1 + len(ancestors))
		user := session.UserOf(l.Text)
		isAncestor := slices.ContainsFunc(ancestors, func(a ancestor) bool { return a.user == user })
		if (isNamed || isAncestor) && user != own && !slices.Contains(origins, user) && len(origins) < session.MaxOrigins {
			origins = append(origins, user)
		}
	})
	return origins, work + scanned/scanShare
}

// revokes reports whether a write descends from a session of the given user that the store has ended.
func (tx *Tx) revokes(k *sessionKey, user session.User, ancestors []ancestor) bool {
	if k.hasStoredMark || k.old.User == user { // the write stems from a session that is alive
		return false
	}
	m, mark := tx.m, tx.m.trusted(k.mark.Mark)
	latest := ancestor{began: int64(mark.Token())}
	for _, a := range slices.Backward(ancestors) {
		if a.user == user {
			latest.endedAt = cmp.Or(a.endedAt, latest.endedAt)
			latest.began, latest.adopted = cmp.Or(a.began, latest.began), a.adopted
		}
	}
	if latest.adopted {
		latest.began = 0
	}
	isEnded := latest.endedAt != 0
	isUnmarkedImpersonation := k.mark.Mark == 0 && user != k.next.User
	for _, revoked := range []session.User{user, session.Nobody} {
		for v := range m.sessions.revocations.Of(revoked, m.fenceClock()) {
			tx.charge(sessionWork)
			switch {
			case !v.AppliesTo(k.db, k.rule):
			case v.Covers(mark, latest.began, k.id.Handle), isUnmarkedImpersonation && v.LeftNoSession():
				return true
			case v.Except == k.id.Handle && v.Since < latest.endedAt:
				isEnded = false // the revoke has kept the session's new id before it was saved, and has ended the old one
			}
		}
	}
	return isEnded
}

// isSecondStep reports whether a dropped write shows that the session on its key descends from a revoked one too. A request can
// save a switch of users in two steps, of which only the second names the revoked user.
func (tx *Tx) isSecondStep(k *sessionKey) bool {
	if !tx.since(VersionDescent) || k.old.User == session.Nobody || k.carried {
		return false
	}
	isNewKey := !k.old.Adopted && int64(tx.now)-k.old.Began < session.RequestMillis && !tx.m.isFenced(k)
	return k.isRevoked && k.old.User == k.next.User || k.cause == session.Blocked && isNewKey && k.old.Has(session.Marked)
}

// addRevocation keeps a revoke of a user, or of all users, in force under a prefix. A negative db stands for all databases.
func (m *Machine) addRevocation(f *sessionFilter, prefix string, db int) {
	v := session.Revocation{User: f.user, Prefix: session.HandleOf([]byte(prefix)), Before: f.before, DB: session.AnyDatabase}
	if db >= 0 {
		v.DB = uint16(db)
	}
	if f.except != nil {
		v.Except, v.Kept = *f.except, m.markOfHandle(*f.except)
	}
	if v.Before > int64(m.clock) {
		v.Before = 0
	}
	v.Since = m.nextFencingToken()
	v.Until = m.fenceClock() + cmp.Or(m.sessionRules().LongestFence(), fallbackFenceMillis)
	m.sessions.revocations.Add(v, m.rollback.add)
}

// markOfHandle returns the mark of the first session that has a handle, or 0.
func (m *Machine) markOfHandle(handle session.Handle) session.Mark {
	for _, d := range m.dbs {
		for r := range d.sessions.From(handle) {
			s := d.slotOf(r.ID)
			if r.Handle == handle && !s.missing() {
				return m.trusted(findMark(&m.sessions.scanner, cmp.Or(m.ruleOf(s.key()), &noRule), &s).Mark)
			}
			break
		}
	}
	return 0
}

// finalizeFences makes the fences of the key that a revoke names Final, in case a running request has just deleted that key in
// order to save its session under a new id. A negative db stands for all databases.
func (m *Machine) finalizeFences(f *sessionFilter, db int) {
	var found []session.Fence
	for one := range m.sessions.fences.From(*f.handle) {
		if one.Handle != *f.handle {
			break
		}
		if (db < 0 || db == int(one.DB)) && one.User == cmp.Or(f.user, one.User) && !one.Dormant && one.Since != 0 {
			found = append(found, one)
		}
	}
	for _, one := range found {
		one.Final = true
		m.sessions.fences.Add(one, m.rollback.add)
	}
}

// noteReturn tells the revocations of a user that the user has logged in again.
func (m *Machine) noteReturn(k *sessionKey) {
	for _, v := range slices.Collect(m.sessions.revocations.Of(k.next.User, m.fenceClock())) {
		if v.LeftNoSession() && v.AppliesTo(k.db, k.rule) {
			v.Returned = true
			m.sessions.revocations.Add(v, m.rollback.add)
		}
	}
}

// appendHeirs appends the sessions that have passed from a revoke's user to somebody else, as far as it selects them.
func (tx *Tx) appendHeirs(found []liveSession, f *sessionFilter, args [][]byte) []liveSession {
	for db, d := range tx.m.dbs {
		for r := range d.sessions.Heirs(f.user) {
			found = tx.appendIfSelected(found, f, args, db, r)
		}
	}
	return found
}
