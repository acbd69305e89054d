package fsm

import (
	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// countHabits counts what an accepted write shows of its application: see session.Habits.
func (tx *Tx) countHabits(k *sessionKey) {
	switch {
	case k.next.User == session.Nobody || k.next.Named || k.rule.Observes:
	case tx.isStale(): // during a migration, the application reads its sessions from Redis, where they have no marks
	case k.mark.Mark == 0 && tx.passesUnmarked(k):
		tx.m.sessions.history.SawChange(k.rule.Prefix, tx.m.rollback.add)
	case k.next.User == k.old.User:
		tx.countSave(k)
	case k.old.User == session.Nobody && !k.mark.IsLogin():
		tx.countLogin(k)
	}
}

// countSave counts whether a save has kept the session's mark. The request that has logged in does not know the mark, and may
// save the session several times. Saves that could be its own count only from the third on, and only until one has kept a mark.
func (tx *Tx) countSave(k *sessionKey) {
	if _, isString := bytesOf(k.now.value()); !isString || k.rule.Marks == session.NoMarks {
		return
	}
	kept := k.mark.IsLogin() && k.found.Outcome == scan.User
	isYoung := !k.old.Adopted && int64(tx.now)-k.old.Began < session.RequestMillis
	switch {
	case isYoung && !kept && tx.m.sessions.history.Tally(k.rule.Prefix).Kept > 0:
	case kept || !isYoung || k.old.Has(session.SavedTwice):
		tx.m.sessions.history.SawSave(k.rule.Prefix, kept, tx.m.rollback.add)
	case k.old.Has(session.SavedOnce):
		k.next.Set(session.SavedTwice, true)
	default:
		k.next.Set(session.SavedOnce, true)
	}
}

// passesUnmarked reports whether a write without a mark gives its session an origin, or holds the id of the user whose key has
// just been deleted. Such an application begins and ends an impersonation as it does a login.
func (tx *Tx) passesUnmarked(k *sessionKey) bool {
	if len(k.origins) > 0 {
		return len(tx.m.dbs[k.db].sessions.Origins(k.id)) == 0
	}
	earlier := tx.m.sessions.history.JustDeleted(k.rule.Prefix, int64(tx.now))
	if k.old.User != session.Nobody || earlier == session.Nobody || earlier == k.next.User {
		return false
	}
	held, work := originsIn(tx.scanner(), k.rule, &k.now, k.next.User, []ancestor{{user: earlier}}, false)
	tx.charge(work)
	return len(held) > 0
}

// countLogin counts whether a login has taken a new id.
func (tx *Tx) countLogin(k *sessionKey) {
	m := tx.m
	isOld := k.indexed && (k.old.Adopted || int64(tx.now)-k.old.Began >= session.RequestMillis)
	if isOld || m.isFenced(k) {
		m.sessions.history.SawOldKey(k.rule.Prefix, m.rollback.add)
	} else {
		m.sessions.history.SawNewKey(k.rule.Prefix, k.next.User, int64(tx.now), m.rollback.add)
	}
}

// countDeletion notes a client's deletion of a key, which may be the first or the second step of a change of id. The
// deletion of several keys is neither, nor is that of a key whose user has logged out already.
func (tx *Tx) countDeletion(k *sessionKey) {
	m := tx.m
	if len(m.sessions.keys) > 1 || k.old.User == session.Nobody && m.isFenced(k) {
		return
	}
	var next session.Record
	isSucceeded := false
	if k.old.User != session.Nobody {
		next, isSucceeded = m.justLoggedIn(k)
	}
	switch {
	case !isSucceeded:
		m.sessions.history.SawDeletion(k.rule.Prefix, k.old.User, int64(tx.now), m.rollback.add)
	case !next.Has(session.Continued):
		m.sessions.history.SawChange(k.rule.Prefix, m.rollback.add)
	}
}
