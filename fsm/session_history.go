package fsm

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

// SessionHistorySetting names the setting for how many seconds SESSION HISTORY keeps an entry. 0 turns the history off.
// MaxSessionHistory is its default and its maximum.
const (
	SessionHistorySetting = "session-history-seconds"
	MaxSessionHistory     = 7 * 24 * 3600
)

const (
	historyShare    = 50        // single and mass endings each take at most this fraction of maxmemory, outside of it
	minHistoryBytes = 64 << 10  // a mistyped maxmemory must not erase the record of the evictions that it causes
	maxHistoryBytes = 256 << 20 // bounds the time of a lookup
	bulkWork        = 2000      // instructions for each rule at a flush or SWAPDB; bounds what a loop of them adds within one entry
	maxAuthorBytes  = 128       // how much of an ACL user's name the history keeps
)

// historyLimits returns the limits of the history of endings, given the effective maxmemory.
func (s settings) historyLimits(maxMemory int) endings.Limits {
	seconds := min(s.number(SessionHistorySetting, MaxSessionHistory), MaxSessionHistory)
	limits := endings.Limits{Age: int64(seconds) * 1000, Bytes: maxHistoryBytes}
	if maxMemory > 0 {
		limits.Bytes = min(max(maxMemory/historyShare, minHistoryBytes), maxHistoryBytes)
	}
	return limits
}

// keepsHistory reports whether endings are recorded. They are counted in any case.
func (m *Machine) keepsHistory() bool {
	return m.historyLimits.Age > 0 && m.since(VersionSessionHistory)
}

// EndingCounts has the number of ended sessions for each cause.
type EndingCounts [endings.Counted]uint64

// All iterates over the causes, by their names in SESSION HISTORY, and their counts.
func (c EndingCounts) All() iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		for cause, n := range c {
			if !yield(endings.Cause(cause).String(), n) {
				return
			}
		}
	}
}

// ending says why and when a session ends, and by which command of which ACL user, as far as there is one.
type ending struct {
	cause       endings.Cause
	at          Millis
	command, by string
}

// ending returns the ending for a session that the current command, if there is one, ends for the given cause.
func (tx *Tx) ending(cause endings.Cause) ending {
	why := ending{cause: cause, at: tx.now}
	if tx.command != nil {
		why.command, why.by = tx.command.FullName(), tx.author
	}
	return why
}

// authorOf returns the name of the ACL user that has sent a request, shortened for the history, or "" if it is unknown.
func authorOf(r *Request) string {
	name := cmp.Or(r.Author, r.User)
	if len(name) > maxAuthorBytes {
		return strings.Clone(name[:maxAuthorBytes])
	}
	return name
}

// entry returns the history's entry for the session of record r.
func (why ending) entry(db int, rule *session.Rule, r session.Record) endings.Entry {
	e := endings.Entry{At: int64(why.at), Cause: why.cause, User: r.User[0], Handle: r.Handle, DB: uint8(db)}
	e.Label = endings.Label{Prefix: rule.Prefix, App: rule.App, Command: why.command, By: why.by}
	if !r.Adopted {
		e.Began = r.Began
	}
	return e
}

// notInThePast returns the deadline to store for a session, given the one that its limits yield. A session that has exceeded
// a new limit expires now, because the history shows the deadline as the time of its end.
func (m *Machine) notInThePast(deadline Millis) Millis {
	if deadline == 0 || !m.since(VersionSessionHistory) {
		return deadline
	}
	return max(deadline, m.clock)
}

// recordEnding counts and records the end of the session of record r, if it has a user.
func (m *Machine) recordEnding(db int, rule *session.Rule, r session.Record, why ending) {
	if r.User != session.Nobody {
		m.tally(&m.sessions.totals.Endings)
		m.record(why.entry(db, rule, r))
	}
}

// record counts an entry by its cause, and adds it to the history.
func (m *Machine) record(e endings.Entry) {
	if e.Cause < endings.Counted {
		m.tally(&m.sessions.totals.ByCause[e.Cause])
	}
	switch {
	case !m.keepsHistory():
	case m.since(VersionExactHistory):
		m.sessions.endings.Add(e, m.fenceClock(), m.rollback.add)
	default:
		m.sessions.endings.AddV8(e, m.fenceClock(), m.rollback.add)
	}
}

// recordBulk adds the end of all sessions of a database to the history: see endings.Log.AddBulk.
func (m *Machine) recordBulk(e endings.Entry, rules []*session.Rule, members session.Members) {
	if m.since(VersionExactHistory) {
		m.sessions.endings.AddBulk(e, rules, members, m.fenceClock(), m.rollback.add)
	} else {
		m.sessions.endings.AddBulkV8(e, rules, members, m.fenceClock(), m.rollback.add)
	}
}

// recordDrop records a write that a fence or a user block has dropped, for the user whom it names or the fence is against.
func (tx *Tx) recordDrop(k *sessionKey) {
	r := session.Record{ID: k.id, User: k.next.User}
	for _, f := range tx.m.fencesOf(k.db, k.id) {
		if r.User == session.Nobody && isInForce(k.rule, f) {
			r.User = f.User
		}
	}
	why := tx.ending(endings.Dropped)
	if k.cause == session.Blocked {
		why.cause = endings.Blocked
	}
	if r.User != session.Nobody {
		tx.m.record(why.entry(k.db, k.rule, r))
	}
}

// recordDatabase records that the current command flushes or moves all sessions of a database. Call it after
// fenceRevoked, and pass its result.
//
// After a flush, the history takes over the database's index by user, so that no session is visited. It does without that
// list if the list would take more than half of its room, or has sessions that a large revoke has ended already.
func (tx *Tx) recordDatabase(db int, cause endings.Cause, revoked int) {
	m, index := tx.m, &tx.m.dbs[db].sessions
	_, sessions, _, _ := index.Counts()
	if sessions == revoked {
		return
	}
	count, added := &m.sessions.totals.ByCause[cause], uint64(sessions-revoked)
	*count += added
	m.rollback.add(func() { *count -= added })
	if !m.keepsHistory() {
		return
	}
	rules := slices.Clone(m.sessionRules().All())
	tx.charge(bulkWork * len(rules))
	rules = slices.DeleteFunc(rules, func(rule *session.Rule) bool { return index.Census(rule.Group).Sessions == 0 })
	members := index.Members()
	if cause != endings.Flush || revoked > 0 || members.Bytes() > m.historyLimits.Bytes/2 {
		members = session.Members{}
	}
	e := tx.ending(cause).entry(db, &noRule, session.Record{})
	m.recordBulk(e, rules, members)
}

// RecordRestore records that the cluster was restored or recovered to its current state, which has lost any later logins and
// endings. The machine must not be in use.
func (m *Machine) RecordRestore() {
	if rules := m.sessionRules(); m.keepsHistory() && !rules.Empty() {
		e := endings.Entry{At: int64(m.clock), Cause: endings.Restore}
		m.recordBulk(e, rules.All(), session.Members{})
		m.sessions.endings.Interrupt()
	}
}

// maintainHistory records the deletions whose cause is final, and drops what the history may not keep. It must not run
// within a command, because it cannot be rolled back.
func (m *Machine) maintainHistory() {
	s, rules := &m.sessions, m.sessionRules()
	finalUpTo := m.fenceClock()
	if !m.keepsHistory() && s.endings.Since() != 0 && m.since(VersionExactHistory) {
		finalUpTo = math.MaxInt64 // the history has just been turned off, which erases the held deletions too
	}
	if !m.keepsHistory() || s.endings.IsEmpty() && rules.Empty() {
		s.endings = endings.Log{}
	} else {
		s.endings.Trim(m.historyLimits, int64(m.clock), m.fenceClock())
		if m.since(VersionExactHistory) && !rules.Empty() && !m.missesSessions() {
			s.endings.Cover(rules, m.fenceClock())
		}
	}
	s.deletions.Release(finalUpTo, m.record)
}

// missesSessions reports whether the index of some database can miss sessions, whose expiry or flush would go unrecorded.
func (m *Machine) missesSessions() bool {
	return slices.ContainsFunc(m.dbs, func(d *database) bool { return d.sessions.Pass.Incomplete })
}

// nextHistoryDeadline returns when, on the log's clock, maintainHistory next has work to do, or 0. An idle cluster needs
// an entry then, or it would keep personal data for too long.
func (m *Machine) nextHistoryDeadline() Millis {
	next, ok := m.sessions.deletions.Next()
	if oldest, has := m.sessions.endings.Oldest(); has && (!ok || oldest+m.historyLimits.Age < next) {
		next, ok = oldest+m.historyLimits.Age, true
	}
	if !ok {
		return 0
	}
	return max(Millis(next)-m.setBack, 1)
}
