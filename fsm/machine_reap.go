package fsm

// reapBudget is the maximum number of expired keys and fields that one entry reaps (deletes), so that a million keys
// with the same deadline do not hold up other work. The following entries reap the rest, which commands already treat
// as expired.
const reapBudget = 2048

// reap runs the session maintenance that is due, and then deletes up to reapBudget keys and fields whose deadline is
// not after the log's clock.
func (m *Machine) reap() {
	m.maintainSessions()
	for budget := reapBudget; budget > 0; {
		switch db, next := m.nextDeadline(); {
		case next == 0 || next > m.clock:
			return
		case next == m.dbs[db].nextKey():
			first := m.dbs[db].keys.first()
			m.dbs[db].delete(first.hash, first.keyBytes(), m.epoch)
			m.reportExpiredKey(db, first)
			budget--
		default:
			first, _ := m.dbs[db].timedHashes.First()
			budget -= m.reapFields(db, first, budget)
		}
	}
	m.reapsCut++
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
	m.sessionLost(db, s)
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
// keys must be evicted or blocked clients are waiting for the next entry. ok is false if nothing is scheduled.
func (m *Machine) NextDeadline() (deadline Millis, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.evictable || m.waiters.hasBacklog() {
		return m.clock, true
	}
	_, deadline = m.nextDeadline()
	if timeout := m.waiters.deadline(); timeout != 0 && (deadline == 0 || timeout-m.setBack < deadline) {
		deadline = timeout - m.setBack
	}
	if next := m.nextMaintenance(); next != 0 && (deadline == 0 || next < deadline) {
		deadline = next
	}
	return deadline, deadline != 0
}
