package fsm

import (
	"encoding/binary"
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// Spring Session's indexed repository has two more keys for a session NS:sessions:ID. The deletion or expiry of
// NS:sessions:expires:ID tells the application that the session has ended; it then loads the session to remove ID from the
// principal's set, which has no TTL. So deleting only the session would leave its id in that set for ever.
const (
	springSessions = "sessions:"
	springExpires  = "expires:"
	springIndex    = "index:org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME:"

	springGrace Millis = 5 * 60_000 // for which Spring keeps a session that has ended
)

// plainKey returns a key that is under no session policy, or an empty slot.
func (m *Machine) plainKey(db int, name string) slot {
	if m.ruleOf(name) != nil {
		return slot{}
	}
	return m.dbs[db].keys.get(hashOf([]byte(name)), []byte(name))
}

func (m *Machine) springShadow(db int, rule *session.Rule, s slot) slot {
	return m.plainKey(db, rule.App+springExpires+strings.TrimPrefix(s.key(), rule.App))
}

func (m *Machine) isIndexedBySpring(db int, rule *session.Rule, s slot) bool {
	if !m.since(springIndexes) || rule.Ended == "" || !strings.HasSuffix(rule.App, springSessions) {
		return false
	}
	shadow := m.springShadow(db, rule, s)
	return !shadow.missing()
}

// leaveSpringIndex deletes a session's second key, and takes its id out of the set of the user whom its value names. That
// needs no application to be listening.
func (m *Machine) leaveSpringIndex(db int, rule *session.Rule, s slot) {
	d, shadow := m.dbs[db], m.springShadow(db, rule, s)
	m.deleteKey(db, idOf(&shadow), shadow)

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
	m.touchUnasked(db, index.keyBytes())
	m.emit(db, setEvent, "srem", index.key())
}

// endAsSpringDoes keeps a session for a while with an inactivity timeout of 0, so that the application can load it: it
// then publishes its event, and cleans an index that goes by another name than the policy's user. It reports false if the
// timeout is no serialized Java integer.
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
	m.adoptSession(db, d.keys.get(s.hash, key))
	m.touchUnasked(db, key)
	m.emit(db, hashEvent, "hset", s.key())
	return true
}
