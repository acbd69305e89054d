package fsm

import (
	"encoding/binary"
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// Key names in Spring Session's indexed repository. For a session NS:sessions:ID, that repository also has the key
// NS:sessions:expires:ID, and lists ID in the principal's index set, which has no TTL. The deletion or expiry of the
// expires: key tells the application that the session has ended. The application then loads the session to remove ID
// from the index set. Deleting only the session would therefore leave its id in that set forever.
const (
	springSessions = "sessions:"
	springExpires  = "expires:"
	springIndex    = "index:org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME:"

	springGrace Millis = 5 * 60_000 // how long Spring keeps a session after it has ended
)

// plainKey returns the slot of the named key, or an empty slot if the key is missing or under a session policy.
func (m *Machine) plainKey(db int, name string) slot {
	if m.ruleOf(name) != nil {
		return slot{}
	}
	return m.dbs[db].keys.get(hashOf([]byte(name)), []byte(name))
}

func (m *Machine) springExpiresKey(db int, rule *session.Rule, s slot) slot {
	return m.plainKey(db, rule.App+springExpires+strings.TrimPrefix(s.key(), rule.App))
}

// isIndexedBySpring reports whether a session belongs to Spring Session's indexed repository, that is, whether it has a
// companion key NS:sessions:expires:ID.
func (m *Machine) isIndexedBySpring(db int, rule *session.Rule, s slot) bool {
	if !m.since(springIndexes) || rule.Ended == "" || !strings.HasSuffix(rule.App, springSessions) {
		return false
	}
	expiresKey := m.springExpiresKey(db, rule, s)
	return !expiresKey.missing()
}

// leaveSpringIndex deletes a Spring session's expires: key, and removes the session's id from the index set of its
// user. This works even if no application is listening for keyspace events.
func (m *Machine) leaveSpringIndex(db int, rule *session.Rule, s slot) {
	d, expiresKey := m.dbs[db], m.springExpiresKey(db, rule, s)
	m.deleteKey(db, idOf(&expiresKey), expiresKey)

	user := findUser(&m.sessions.scanner, rule, &s).User
	index := m.plainKey(db, strings.TrimSuffix(rule.App, springSessions)+springIndex+string(user))
	if index.missing() {
		return
	}
	id := strings.TrimPrefix(s.key(), rule.App)
	javaString := append(binary.BigEndian.AppendUint16([]byte("\xac\xed\x00\x05t"), uint16(len(id))), id...)
	ids, ok := index.value().(*set)
	if !ok || !ids.has(javaString) {
		return
	}
	if ids.n == 1 {
		m.deleteKey(db, idOf(&index), index)
		return
	}
	index = *d.own(index.hash, index.keyBytes(), m.epoch)
	index.value().(*set).remove(javaString)
	d.keys.recount(index.object)
	m.signalModifiedByStore(db, index.keyBytes())
	m.emit(db, setEvent, "srem", index.key())
}

// endAsSpringDoes ends a Spring session by setting its inactivity timeout to 0 and keeping it for up to springGrace, so
// that the application can still load it. The application then publishes its event for the ended session, and removes
// the session from Spring's index by principal, even if the principal's name differs from the user id that the policy
// finds. The result is false, and nothing changes, if the timeout is not a serialized Java integer.
func (m *Machine) endAsSpringDoes(db int, rule *session.Rule, s slot) bool {
	h, isHash := s.value().(*hash)
	if !isHash {
		return false
	}
	timeout, _ := h.get([]byte(rule.Ended))
	zero := slices.Clone(timeout.value)
	clear(zero[max(0, len(zero)-4):])
	if isZero, _ := m.sessions.scanner.JavaZero(zero); !isZero {
		return false
	}
	d, key := m.dbs[db], []byte(s.key())
	s = *d.own(s.hash, key, m.epoch)
	h = s.value().(*hash)
	h.set(hashField{name: []byte(rule.Ended), value: zero})
	updateFieldDeadlines(d, s, h)
	d.keys.recount(s.object)
	if s.deadline == 0 || s.deadline > m.clock+springGrace {
		d.setDeadline(s.hash, key, m.clock+springGrace, m.epoch)
	}
	d.sessions.Delete(idOf(&s), m.rollback.add)
	m.reindexKey(db, d.keys.get(s.hash, key))
	m.signalModifiedByStore(db, key)
	m.emit(db, hashEvent, "hset", s.key())
	return true
}
