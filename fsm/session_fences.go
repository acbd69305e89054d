package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// fenceClock returns the current time on the steady clock (see state.steady), on which fences and user blocks expire.
func (m *Machine) fenceClock() int64 { return int64(m.steady(m.clock)) }

// fencesOf returns the unexpired fences of a key, including dormant ones.
func (m *Machine) fencesOf(db int, id session.ID) []session.Fence {
	return m.sessions.fences.Of(db, id, m.fenceClock())
}

// newFence returns a fence against the user of record r, which lasts for the given number of milliseconds. From cluster
// version 4 on, it takes the next fencing token and stores it in Fence.Since.
func (m *Machine) newFence(db int, r session.Record, duration int64) session.Fence {
	f := session.Fence{ID: r.ID, User: r.User, DB: uint16(db), Until: m.fenceClock() + duration}
	if m.since(VersionSessionMarks) {
		f.Readable, f.Marked, f.Since = !r.Named, r.Has(session.Marked), m.nextFencingToken()
	}
	if f.Marked && m.since(VersionDescent) {
		f.Began = r.Began
	}
	return f
}

// departure is a bit set that says how a session has left its key.
type departure uint8

const (
	keyGone departure = 1 << iota // the key was deleted rather than overwritten
	byStore                       // the store has ended the session, and not its application
)

// fallbackFenceMillis is the duration of the fence for a session that the store itself ends, if the rule has no FENCE.
const fallbackFenceMillis = 60_000

// fence sets a fence, so that late writes cannot bring back the session of record r: see session.Fence. It also covers the
// session's origins, so the record must still be in the index, and activates the key's dormant fences, which cover its earlier
// users.
func (m *Machine) fence(db int, rule *session.Rule, r session.Record, how departure) {
	gone, duration := how&keyGone != 0, rule.Fence
	if how&byStore != 0 {
		duration = cmp.Or(duration, fallbackFenceMillis)
	}
	all := gone && rule.FenceAll
	if duration == 0 || r.Has(session.Foreign) || r.User == session.Nobody && !all {
		return
	}
	lacksToken := gone && !all && rule.Marks == session.MarkLogin && !r.Has(session.Marked) && !r.Named
	blind := m.withholdsFencingTokens(rule) && (lacksToken || !gone)
	if lacksToken && !blind && !m.since(VersionDescent) {
		// Shorten the fence of a deleted session that had no fencing token under the policy MARK login. Such a fence
		// also drops real logins, and releaseIDForLogin cannot force a new session id, because the key is already gone.
		duration = min(duration, fallbackFenceMillis)
	}
	f := m.newFence(db, r, duration)
	f.Blind = blind
	f.Evictable = m.since(evictedCompanions) && rule.MayEvict(&r) && m.evictsAnonymous(db, rule)
	f.Final = how&byStore != 0 && m.since(VersionDescent)
	if all {
		f.User = session.Nobody
	}
	m.sessions.fences.Add(f, m.rollback.add)
	for _, user := range m.dbs[db].sessions.Origins(r.ID) {
		ofOrigin := f
		ofOrigin.User, ofOrigin.Began = user, 0
		m.sessions.fences.Add(ofOrigin, m.rollback.add)
	}
	if m.sessions.fences.Active() == m.sessions.fences.Len() {
		return
	}
	for _, earlier := range m.fencesOf(db, r.ID) {
		if earlier.Dormant {
			earlier.Dormant, earlier.Since, earlier.Until = false, f.Since, f.Until
			earlier.Blind = earlier.Blind || blind
			m.sessions.fences.Add(earlier, m.rollback.add)
		}
	}
}

// maxDormant limits the dormant fences of one key, because each write to the key visits all of them.
const maxDormant = 16

// addDormantFence sets a dormant fence (see session.Fence.Dormant) against the user of record r, whom a second user has
// replaced on the same key. The first user may log in again while the second is logged in, as after an impersonation.
// But once the second has logged out, a late write from before the switch must not log the first in again.
func (m *Machine) addDormantFence(db int, rule *session.Rule, r session.Record) {
	if rule.Fence == 0 {
		return
	}
	dormant := slices.DeleteFunc(m.fencesOf(db, r.ID), func(f session.Fence) bool { return !f.Dormant })
	if len(dormant) >= maxDormant {
		oldest := slices.MinFunc(dormant, func(a, b session.Fence) int { return cmp.Compare(a.Since, b.Since) })
		m.sessions.fences.Lift(oldest, m.rollback.add)
	}
	f := m.newFence(db, r, rule.Fence)
	f.Dormant = true
	f.Blind = m.withholdsFencingTokens(rule) && rule.Marks == session.MarkLogin && !f.Marked
	m.sessions.fences.Add(f, m.rollback.add)
}

// admitLogin records a login that no fence has dropped. It lifts the key's fence against that user, unless a request may
// still carry the ended session's mark to another key.
func (m *Machine) admitLogin(k *sessionKey) {
	if !m.since(dormantFences) {
		return
	}
	m.sawUser(k.db, k.rule)
	for _, f := range m.fencesOf(k.db, k.id) {
		if f.User == k.next.User && (f.Dormant || f.Began == 0) {
			m.sessions.fences.Lift(f, m.rollback.add)
		}
	}
	m.noteReturn(k)
}

// blockScope returns the session.ID under which a user block (SESSION REVOKE ... BLOCK) is stored. Such a block is a
// fence against one user on many keys, so its ID stands for a prefix, or for all prefixes if prefix is nil, and its DB
// may be session.AnyDatabase.
func blockScope(prefix *string) session.ID {
	if prefix == nil {
		return session.ID{}
	}
	return session.ID{Handle: session.HandleOf([]byte(*prefix)), Hash: 1}
}

// block blocks the filter's user for f.block milliseconds: writes that would log that user in on any key are dropped.
// The filter's prefix and database narrow the block. An existing block that lasts longer is kept. It does nothing
// if the filter has no BLOCK.
func (m *Machine) block(f *sessionFilter) {
	if f.block == 0 {
		return
	}
	db := f.db
	if db < 0 {
		db = session.AnyDatabase
	}
	added := session.Fence{ID: blockScope(f.prefix), User: f.user, DB: uint16(db), Until: m.fenceClock() + f.block}
	if !m.sessions.blocks.Holds(db, added.ID, f.user, added.Until) {
		m.sessions.blocks.Add(added, m.rollback.add)
	}
}

// isBlocked reports whether the write in k logs in a user whom SESSION REVOKE ... BLOCK has blocked. A new id for an
// existing session is not a login.
func (m *Machine) isBlocked(k *sessionKey) bool {
	if m.sessions.blocks.Len() == 0 || k.next.User == k.old.User || k.carried || k.continues {
		return false
	}
	for _, prefix := range []*string{nil, &k.rule.App, &k.rule.Prefix} {
		for _, db := range []int{session.AnyDatabase, k.db} {
			if m.sessions.blocks.Holds(db, blockScope(prefix), k.next.User, m.fenceClock()) {
				return true
			}
		}
	}
	return false
}

// mayDrop reports whether a fence or a user block could drop a write to the key, so that the write may have to be
// reverted.
func (m *Machine) mayDrop(k *sessionKey) bool {
	mayDescend := k.rule.Field == "" || k.was.missing() // a hash has no mark, and copying one for each save would be slow
	if mayDescend && (m.sessions.revocations.Len() > 0 || m.sessions.fences.HasFinal()) {
		return true
	}
	return m.sessions.blocks.Len() > 0 || m.sessions.fences.Len() > 0 && m.sessions.fences.Any(k.db, k.identify())
}

// drops reports whether a fence or a user block drops the write that changes k.old into k.next, so that the caller must
// revert it. It sets k.cause, and records the write for SESSION DROPPED, also if a trial (dry run) lets it pass.
func (tx *Tx) drops(k *sessionKey, use keyUse) bool {
	m, user := tx.m, string(k.found.User)
	observed := !tx.wouldDrop(k, use)
	if k.cause == session.Passes {
		return false
	}
	if !observed {
		m.tally(&m.sessions.totals.Dropped)
		tx.recordDrop(k)
	}
	if m.since(sessionDiagnostics) {
		m.sessions.history.Add(session.Drop{At: int64(tx.now), Handle: k.id.Handle, DB: uint8(k.db), Prefix: k.rule.Prefix,
			Command: tx.command.FullName(), User: user, Cause: k.cause, Observed: observed, Retry: m.retryOf(k)}, m.rollback.add)
	}
	return !observed
}

// retryOf returns the first Drop.Retry of a write that a fence or a user block has stopped.
func (m *Machine) retryOf(k *sessionKey) session.Retry {
	switch {
	case !m.since(retriedLogins), k.token != 0, k.cause == session.Blocked, k.rule.Observes:
		return session.NoLogin
	case m.since(VersionDescent) && !k.mayBeLostLogin():
		return session.NoLogin
	case k.was.missing():
		return session.OnMissingKey
	}
	return session.OnSession
}

// noteLogin tells the history of dropped writes that a user has tried to log in on a key.
func (m *Machine) noteLogin(k *sessionKey, user []byte) {
	m.sessions.history.SawLogin(k.rule.Prefix, k.identify().Handle, user, int64(m.clock), m.rollback.add)
}

// wouldDrop is like drops, but only sets k.cause and records nothing, so a read may call it.
func (tx *Tx) wouldDrop(k *sessionKey, use keyUse) bool {
	if tx.m.isBlocked(k) {
		k.cause = session.Blocked
		return true
	}
	k.cause = tx.fenced(k, use)
	if k.cause == session.Passes && k.isRevoked {
		k.cause = session.Late
	}
	return k.cause != session.Passes && !k.rule.Observes
}

// fenced returns the cause for which one of the key's fences stops the write in k, or session.Passes if none does.
func (tx *Tx) fenced(k *sessionKey, use keyUse) session.Cause {
	fences := tx.m.fencesOf(k.db, k.id)
	if len(fences) == 0 {
		return session.Passes
	}
	w := session.Write{Was: k.old.User, User: k.next.User, Creates: k.was.missing(), MayLogIn: use.mayLogIn() && k.rule.Marks == session.MarkLogin}
	if tx.since(VersionSessionMarks) {
		if !mayBeSession(&k.now) {
			return session.Passes
		}
		tx.charge(visitWork * len(fences))
		w.Unreadable, w.Stray = k.found.Outcome == scan.Unreadable, k.found.Reason == scan.Stray
	}
	switch {
	case tx.since(emptyValues) && isEmptyString(&k.now):
		return session.Passes
	case tx.since(VersionDescent):
		w.Creates = w.Creates || isEmptyString(&k.was)
		w.Mark.Number = tx.m.trusted(k.mark.Mark).Token()
		w.IsNew = k.mark.Mark == session.LoggedOut || k.hasStoredMark || k.mark.Mark == 0 && w.MayLogIn && !k.rule.Observes
	case tx.since(VersionSessionMarks):
		w.Mark = tx.fencingTokenOf(k.rule, &k.now)
		k.token = w.Mark.Number
	}
	for _, f := range fences {
		if cause := f.Stops(w); cause != session.Passes && isInForce(k.rule, f) {
			return cause
		}
	}
	return session.Passes
}

// isInForce reports whether a fence applies to writes, by dropping them or, in a trial (dry run), by recording them. A
// dormant fence does not. A Blind fence, for which a trial withheld the fencing tokens, applies only while the trial
// lasts.
func isInForce(rule *session.Rule, f session.Fence) bool {
	return !f.Dormant && (!f.Blind || rule.Observes)
}

// mayBeSession reports whether a key is a string or a hash, the types in which frameworks store sessions. From cluster
// version 4 on, fences never drop writes to other types, so LMOVE and similar commands cannot lose an element that they
// have popped.
func mayBeSession(s *slot) bool {
	_, isString := bytesOf(s.value())
	_, isHash := s.value().(*hash)
	return isString || isHash
}

func isEmptyString(s *slot) bool {
	value, isString := bytesOf(s.value())
	return isString && len(value) == 0
}
