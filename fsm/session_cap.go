package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

// checkCaps runs the checks of the policy CAP that are due, until it has visited about budget sessions. A user with
// more sessions than that waits for a reap entry, which starts a job if one step is not enough: see sessionJobs.
func (m *Machine) checkCaps(budget int) {
	tx, now := Tx{m: m, now: m.clock}, m.fenceClock()
	work, atOnce := min(stepWork, budget*sessionWork), min(budget, revokeStep)
	for db, d := range m.dbs {
		for c, ok := d.sessions.NextCheck(); ok && c.At <= now && tx.work < work; c, ok = d.sessions.NextCheck() {
			isLarge := m.since(VersionSessionJobs) && d.sessions.Size(c.User, atOnce) > atOnce
			if isLarge && budget <= smallBudget {
				break
			}
			d.sessions.Checked(c)
			tx.charge(sessionWork)
			switch {
			case !isLarge:
				tx.enforceCap(db, c.User)
			case !m.jobs.startCap(c.User):
				d.sessions.Schedule(session.Check{At: (now/1000 + 1) * 1000, User: c.User}, m.rollback.add)
			}
		}
	}
}

// enforceCap applies the policy CAP to a user's sessions in one database.
func (tx *Tx) enforceCap(db int, user session.User) {
	var counted []liveSession
	for r := range tx.m.dbs[db].sessions.Of(user) {
		counted = tx.appendIfCapped(counted, db, r)
	}
	tx.trimToCap(counted)
}

// appendIfCapped appends the session of record r to counted if it counts against the policy CAP. Sessions younger than
// capDelay do not.
func (tx *Tx) appendIfCapped(counted []liveSession, db int, r session.Record) []liveSession {
	s, ok := tx.live(db, r)
	isNew := r.Began <= int64(tx.now) && int64(tx.now) < r.Began+capDelay
	if ok && s.rule.Cap != 0 && !isNew && !tx.m.awaitsCheck(db, r) {
		return append(counted, s)
	}
	return counted
}

// awaitsCheck reports whether a session may have just come from a key that has yet to be deleted, so that a later check of the
// policy CAP must count it.
func (m *Machine) awaitsCheck(db int, r session.Record) bool {
	next := (m.fenceClock()/1000 + 1) * 1000
	for at := next; r.Has(session.Continued) && at <= next+capDelay; at += 1000 {
		if m.dbs[db].sessions.IsScheduled(session.Check{At: at, User: r.User}) {
			return true
		}
	}
	return false
}

// trimToCap ends the least recently used of a user's sessions until their number is within the limit of the policy CAP,
// and returns the others. The limit applies separately to each database and application (session.Rule.App).
func (tx *Tx) trimToCap(counted []liveSession) (kept []liveSession) {
	type scope struct {
		db  int
		app string
	}
	slices.SortStableFunc(counted, func(a, b liveSession) int {
		return cmp.Or(cmp.Compare(b.slot.used, a.slot.used), cmp.Compare(b.Began, a.Began))
	})
	kept, counts := counted[:0], map[scope]int{}
	for _, s := range counted {
		if in := (scope{s.db, s.rule.App}); counts[in] < s.rule.Cap {
			counts[in]++
			kept = append(kept, s)
		} else {
			tx.m.endSession(s.db, s.rule, s.Record, s.slot, ending{cause: endings.Cap, at: tx.now})
		}
	}
	return kept
}

// stepCap takes one step of a job that applies the policy CAP, and reports whether the job is complete. The next
// sessions of the walk compete with those that have survived so far. A session that is beyond the limit among these is
// beyond it among all, so a single walk ends the same sessions as enforceCap.
func (tx *Tx) stepCap(j *sessionJob) (done bool) {
	var counted []liveSession
	for _, handle := range j.kept {
		for db, d := range tx.m.dbs {
			for r := range d.sessions.From(handle) {
				if r.Handle != handle {
					break
				}
				if r.User == j.user && positionOf(r).Before(j.cursor) { // the walk itself visits the others
					counted = tx.appendIfCapped(counted, db, r)
				}
			}
		}
	}
	// A step that is at least as long as the list of survivors keeps the whole job linear under a high limit.
	next := tx.walkSessions(j.user, j.cursor, max(revokeStep, len(j.kept)), func(db int, r session.Record) {
		counted = tx.appendIfCapped(counted, db, r)
	})
	j.kept = j.kept[:0]
	for _, s := range tx.trimToCap(counted) {
		j.kept = append(j.kept, s.Handle)
	}
	slices.Sort(j.kept)
	j.kept = slices.Compact(j.kept)
	if next != nil {
		j.cursor = *next
	}
	return next == nil
}

// positionOf returns the position of a record in a walk over its user's sessions.
func positionOf(r session.Record) session.Position {
	return session.Position{Group: r.Group, Handle: r.Handle}
}
