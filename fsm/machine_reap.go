package fsm

import (
	"cmp"

	"holdfast/fsm/internal/endings"
)

// Budgets for reaping (deleting) expired keys and fields. They apply separately to expired fences, and to the sessions
// that checks of the policy CAP visit.
const (
	reapBudget  = 2048 // of every entry before the cluster version pacedReaping
	stepBudget  = 512  // of a reap entry; it takes a few milliseconds, for which all clients wait
	smallBudget = 32   // of any other entry, apart from Tx.reapForRoom
)

// entryReaping tracks the reaping of the entry that is being applied.
//
// A million keys can expire at once. Commands already treat them as missing, so deleting them is not urgent, but every
// client of an entry waits for what that entry deletes. The work is therefore divided by these rules:
//
//  1. An entry with requests begins with a smallBudget, which is enough unless many keys expire together.
//  2. What is left over is a backlog, for which the leader proposes reap entries, with pauses for clients between them:
//     see Machine.HasBacklog. A reap entry has the stepBudget, and also takes a step of the sessionJobs.
//  3. While there is a backlog, an entry frees as much memory as its requests take. Reaping thus keeps up with any rate
//     of writes. It also frees what exceeds maxmemory, before any key is evicted or a write is refused.
//
// TestMassExpiry guards these rules.
type entryReaping struct {
	behind bool // the entry has left a backlog so far
	target int  // the used memory, in bytes, down to which the entry reaps while it is behind
	spent  int  // the sum of the budgets that Tx.reapForRoom has used
}

// reapAtStart does the work that is due at the start of an entry. isReap says whether that is a reap entry.
func (m *Machine) reapAtStart(isReap bool) {
	m.reaping = entryReaping{}
	switch {
	case !m.since(pacedReaping):
		m.reap(reapBudget)
	case isReap:
		m.reap(stepBudget)
		m.stepJobs()
	default:
		m.reap(smallBudget)
		if m.isBehind() {
			m.reaping = entryReaping{behind: true, target: m.usedMemory()}
		}
	}
}

// reapForRoom reaps from the backlog until the used memory is within maxmemory, and no higher than at the start of the
// entry. Its effort is bounded by a reapBudget plus a share of the work of the entry's requests.
func (tx *Tx) reapForRoom() {
	m, r := tx.m, &tx.m.reaping
	for r.behind && r.spent < reapBudget+tx.work/callWork && m.usedMemory() > min(r.target, cmp.Or(m.memory.limit, r.target)) {
		m.reap(smallBudget)
		r.spent += smallBudget
		r.behind = m.isBehind()
	}
}

// isBehind reports whether a key, field or fence has expired, or a check of the policy CAP is due, by the log's clock.
func (m *Machine) isBehind() bool {
	_, deadline := m.nextDeadline()
	ofSessions := m.nextSessionDeadline()
	return deadline != 0 && deadline <= m.clock || ofSessions != 0 && ofSessions <= m.clock
}

// HasBacklog reports whether there is work that only reap entries (see AppendEntry) do in bulk: a large revoke, or
// expired keys that the last entry has left over. The leader must then propose such entries, and should pause between
// them, because all clients wait for each.
func (m *Machine) HasBacklog() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.since(pacedReaping) && m.isBehind() || len(m.jobs.running) > 0
}

// reap runs the session maintenance that is due, and then deletes up to limit keys and fields whose deadline is not
// after the log's clock.
func (m *Machine) reap(limit int) {
	m.maintainSessions(limit)
	for budget := limit; budget > 0; {
		switch db, next := m.nextDeadline(); {
		case next == 0 || next > m.clock:
			return
		case next == m.dbs[db].nextKey():
			first := m.dbs[db].keys.first()
			if m.waiters.pins(first.keyBytes()) {
				return
			}
			if !m.endBeforeExpiry(db, first) {
				m.dbs[db].delete(first.hash, first.keyBytes(), m.epoch)
				m.reportExpiredKey(db, first)
			}
			budget--
		default:
			first, _ := m.dbs[db].timedHashes.First()
			budget -= m.reapFields(db, first, budget)
		}
	}
	if limit > smallBudget {
		m.reapsCut++
	}
}

// nextDeadline returns the earliest deadline of all keys and fields, and its database. 0 means that there is none.
func (m *Machine) nextDeadline() (db int, next Millis) {
	for i, d := range m.dbs {
		for _, deadline := range []Millis{d.nextKey(), d.nextField()} {
			if deadline != 0 && (next == 0 || deadline < next) {
				db, next = i, deadline
			}
		}
	}
	return db, next
}

// nextKey returns the earliest deadline of the database's keys, or 0 if no key has one.
func (d *database) nextKey() Millis {
	if b, ok := d.keys.deadlines.First(); ok {
		return b.next
	}
	return 0
}

// nextField returns the earliest deadline of the database's hash fields, or 0 if no field has one.
func (d *database) nextField() Millis {
	if h, ok := d.timedHashes.First(); ok {
		return fieldDeadlinesOf(h.object).earliest
	}
	return 0
}

// reapFields deletes up to limit expired fields of a hash, and returns their number. It deletes the key if no field is
// left.
func (m *Machine) reapFields(db int, first timedHash, limit int) int {
	d := m.dbs[db]
	if m.endIfRevoked(db, d.keys.get(first.hash, first.object.keyBytes())) {
		return 1
	}
	s := *d.own(first.hash, first.object.keyBytes(), m.epoch)
	h := s.value().(*hash)
	reaped := h.deleteExpired(m.clock, limit)
	m.expiredFields += uint64(reaped)
	if h.len() == 0 {
		d.delete(s.hash, s.keyBytes(), m.epoch)
		m.reportExpiredKey(db, s)
		return reaped
	}
	updateFieldDeadlines(d, s, h)
	d.keys.recount(s.object)
	m.reportExpiredFields(db, s.key())
	m.fieldsLost(db, s)
	return reaped
}

// reportExpiredKey updates the counters and the session index, and emits the events, for a key that was deleted because
// it or its last field had expired.
func (m *Machine) reportExpiredKey(db int, s slot) {
	m.sessionLost(db, s, endings.TTL)
	if s.deadline != 0 && s.deadline <= m.clock {
		m.expired++
		m.signalModifiedByStore(db, s.keyBytes())
		m.emit(db, expiredEvent, "expired", s.key())
		return
	}
	m.expiredFields += uint64(s.value().(*hash).len())
	m.reportExpiredFields(db, s.key())
	m.emit(db, genericEvent, "del", s.key())
}

// reportExpiredFields signals the change and emits the event hexpired for a hash whose fields have expired.
func (m *Machine) reportExpiredFields(db int, key string) {
	m.signalModifiedByStore(db, []byte(key))
	m.emit(db, hashEvent, "hexpired", key)
}

// NextDeadline returns the time, on the log's clock, at which an entry without requests would have work to do: the
// earliest deadline of a key, field or blocked client, or the next session maintenance. It returns the current clock if
// keys must be evicted, or blocked clients or a job are waiting for the next entry. ok is false if nothing is
// scheduled.
func (m *Machine) NextDeadline() (deadline Millis, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.evictable || m.waiters.hasBacklog() || len(m.jobs.running) > 0 {
		return m.clock, true
	}
	_, deadline = m.nextDeadline()
	if timeout := m.waiters.deadline(); timeout != 0 && (deadline == 0 || timeout-m.setBack < deadline) {
		deadline = timeout - m.setBack
	}
	for _, next := range []Millis{m.nextMaintenance(), m.nextHistoryDeadline()} {
		if next != 0 && (deadline == 0 || next < deadline) {
			deadline = next
		}
	}
	return deadline, deadline != 0
}
