package fsm

import (
	"cmp"
	"iter"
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
	historyShare    = 50        // the history takes at most this fraction of maxmemory, and does not count against it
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

// NamesAuthor reports whether a request with this command should have a Request.Author, because the command can end
// sessions that are not the client's own.
func (c *Command) NamesAuthor() bool {
	mayEndOthers := c.Flags&Dangerous != 0 || c.Container == "SESSION" || c.Group == "scripting" || c.Name == "DEL" || c.Name == "UNLINK"
	return mayEndOthers && c.Flags&ReadOnly == 0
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
	if m.keepsHistory() {
		m.sessions.endings.Add(e, m.fenceClock(), m.rollback.add)
	}
}

// recordDeletion records that the current command has deleted the key of a user's session. That is a logout, unless the
// session continues under another key.
func (tx *Tx) recordDeletion(k *sessionKey) {
	m, e := tx.m, tx.ending(endings.Logout).entry(k.db, k.rule, k.old)
	if to := m.sessions.destinationOf(k); to != nil {
		e.Cause = endings.NewID
		if to.db != k.db {
			e.Cause = endings.Moved
		}
		m.record(e)
		return
	}
	m.tally(&m.sessions.totals.Endings)
	if !m.since(VersionSessionHistory) || !m.sessions.deletions.Hold(e, m.fenceClock(), m.rollback.add) {
		m.record(e)
		return
	}
	if newer, ok := m.justLoggedIn(k); ok {
		m.sessions.deletions.SawLogin(newer.User, newer.Handle, e.DB, e.App, m.rollback.add)
	}
}

// destinationOf returns the key to which the current command has moved the session in source with its user, or nil.
func (t *sessionTools) destinationOf(source *sessionKey) *sessionKey {
	for i := 0; source.carried && i < len(t.keys); i++ {
		if k := &t.keys[i]; k.carried && !k.source && k.next.User == source.old.User {
			return k
		}
	}
	return nil
}

// justLoggedIn returns a session that may be the successor of the deleted one in k: it has the same user and rule, and
// continues its login, or has a later one at most endings.Window ago. It examines only a few sessions, because a user may have millions.
func (m *Machine) justLoggedIn(k *sessionKey) (session.Record, bool) {
	left := 32
	for at, r := range m.dbs[k.db].sessions.Walk(k.old.User, session.Position{Group: k.old.Group}) {
		if at.Group != k.old.Group || left == 0 {
			break
		}
		isLater := !r.Adopted && r.Began > k.old.Began && r.Began >= int64(m.clock)-endings.Window
		if isLater || r.Has(session.Continued) && r.Began == k.old.Began && r.ID != k.id {
			return r, true
		}
		left--
	}
	return session.Record{}, false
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
// list if the list would displace more than half of the history, or has sessions that a large revoke has ended already.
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
	m.sessions.endings.AddBulk(e, rules, members, m.fenceClock(), m.rollback.add)
}

// recordRestore records that the cluster was restored to its current state, which has lost all later logins.
func (m *Machine) recordRestore() {
	if rules := m.sessionRules(); m.keepsHistory() && !rules.Empty() {
		e := endings.Entry{At: int64(m.clock), Cause: endings.Restore}
		m.sessions.endings.AddBulk(e, rules.All(), session.Members{}, m.fenceClock(), m.rollback.add)
	}
}

// maintainHistory records the deletions whose cause is final, and drops what the history may not keep. It must not run
// within a command, because it cannot be rolled back.
func (m *Machine) maintainHistory() {
	s := &m.sessions
	if !m.keepsHistory() || s.endings.IsEmpty() && m.sessionRules().Empty() {
		s.endings = endings.Log{}
	} else {
		s.endings.Trim(m.historyLimits, int64(m.clock), m.fenceClock())
	}
	s.deletions.Release(m.fenceClock(), m.record)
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
