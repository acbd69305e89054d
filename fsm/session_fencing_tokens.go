package fsm

import (
	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// nextFencingToken returns a fencing token (see session.Fence) that is greater than all earlier
// ones. It is at least the log's clock, so it also exceeds the tokens in sessions imported from another cluster.
func (m *Machine) nextFencingToken() uint64 {
	old := m.sessions.lastFencingToken
	least := uint64(m.clock)
	if m.since(VersionDescent) {
		least = min(least, session.MaxClockToken)
	}
	m.sessions.lastFencingToken = max(old+1, least)
	m.rollback.add(func() { m.sessions.lastFencingToken = old })
	return m.sessions.lastFencingToken
}

// withholdsFencingTokens reports whether a rule has a MARK policy but writes no fencing tokens, because its fence is in
// a trial (dry run).
func (m *Machine) withholdsFencingTokens(rule *session.Rule) bool {
	return rule.Observes && rule.Marks != session.NoMarks && m.since(tokenlessTrials)
}

const (
	foreignFencingToken = 1 // stands for any token that this cluster cannot have issued
	firstFencingToken   = 2 // the lowest token that counts as issued by this cluster
)

// withholdFencingToken replaces updateMark during a trial (dry run). It writes no fencing token. If the next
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

// releaseIDForLogin handles a dropped write that may have been a real login, because its application discards fencing
// tokens or its value cannot take one. It ends the session that the key holds, so that the framework gives the user's
// next attempt a new session id. It does so only if that session is anonymous, or if its own login had no token either
// (session.Unmarked).
func (tx *Tx) releaseIDForLogin(k *sessionKey) {
	fenced := k.cause == session.Late || k.cause == session.Unreadable
	if !fenced || k.rule.Marks == session.NoMarks || k.was.missing() {
		return
	}
	if tx.since(VersionDescent) && !k.mayBeLostLogin() {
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

// mayBeLostLogin reports whether a dropped write may have been a login, because only its lack of a mark spoke against it.
func (k *sessionKey) mayBeLostLogin() bool {
	return k.mark.Mark == 0 && !k.isRevoked && k.rule.Marks != session.MarkLogin
}
