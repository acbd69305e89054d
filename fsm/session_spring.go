package fsm

import (
	"encoding/binary"
	"fmt"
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
	// The repository also lists each session by its deadline: "expires:ID" in the set NS:expirations:MINUTE or, if it is
	// configured so, ID in the sorted set NS:sessions:expirations.
	springExpirations = "expirations"
	springIndex       = "index:org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME:"

	springGrace Millis = 5 * 60_000 // how long Spring keeps a session after it has ended
)

// springNamespace returns the "NS:" of a rule for the sessions of Spring Session, or false for any other rule.
func springNamespace(rule *session.Rule) (namespace string, ok bool) {
	namespace, ok = strings.CutSuffix(rule.App, springSessions)
	return namespace, ok && rule.Ended != ""
}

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
	if _, isSpring := springNamespace(rule); !isSpring || !m.since(springIndexes) {
		return false
	}
	expiresKey := m.springExpiresKey(db, rule, s)
	return !expiresKey.missing()
}

// leaveSpringIndex deletes a Spring session's expires: key, and removes the session's id from the index set of its
// user. This works even if no application is listening for keyspace events.
func (m *Machine) leaveSpringIndex(db int, rule *session.Rule, s slot) {
	expiresKey := m.springExpiresKey(db, rule, s)
	m.deleteKey(db, idOf(&expiresKey), expiresKey)

	user := findUser(&m.sessions.scanner, rule, &s).User
	index := m.plainKey(db, strings.TrimSuffix(rule.App, springSessions)+springIndex+string(user))
	if index.missing() {
		return
	}
	if _, isSet := index.value().(*set); isSet {
		m.removeJavaString(db, index, strings.TrimPrefix(s.key(), rule.App))
	}
}

// evictSpringCompanions removes what Spring's indexed repository keeps beside an anonymous session that has been evicted.
// A crawler would otherwise fill the memory with those keys and members. The expires: key is evicted rather than
// deleted, because a deletion would make the application look for the session.
func (m *Machine) evictSpringCompanions(db int, rule *session.Rule, s slot) {
	h, isHash := s.value().(*hash)
	namespace, isSpring := springNamespace(rule)
	if !isHash || !isSpring {
		return
	}
	if expiresKey := m.springExpiresKey(db, rule, s); !expiresKey.missing() {
		m.evictKey(db, expiresKey)
	}
	id := strings.TrimPrefix(s.key(), rule.App)
	m.removeJavaString(db, m.plainKey(db, rule.App+springExpirations), id)

	accessed, _ := h.get([]byte("lastAccessedTime"))
	timeout, _ := h.get([]byte(rule.Ended))
	deadline := javaNumber(accessed.value, 8) + 1000*javaNumber(timeout.value, 4)
	nextMinute := (deadline/60_000 + 1) * 60_000
	expirations := m.plainKey(db, fmt.Sprint(namespace, springExpirations, ":", nextMinute))
	m.removeJavaString(db, expirations, springExpires+id)
}

// javaNumber returns the value of a serialized Java Long or Integer, which is in its last size bytes.
func javaNumber(serialized []byte, size int) (n uint64) {
	for _, b := range serialized[max(0, len(serialized)-size):] {
		n = n<<8 | uint64(b)
	}
	return n
}

// removeJavaString removes a serialized Java string from the set or sorted set in s, if it is there. s may be empty.
func (m *Machine) removeJavaString(db int, s slot, text string) {
	member := append(binary.BigEndian.AppendUint16([]byte("\xac\xed\x00\x05t"), uint16(len(text))), text...)
	if s.missing() || !hasMember(s.value(), member) {
		return
	}
	if elements(s.value()) == 1 {
		m.deleteKey(db, idOf(&s), s)
		return
	}
	d := m.dbs[db]
	s = *d.own(s.hash, s.keyBytes(), m.epoch)
	class, event := setEvent, "srem"
	switch v := s.value().(type) {
	case *set:
		v.remove(member)
	case *zset:
		score, _ := v.score(string(member))
		v.remove(string(member), score)
		class, event = zsetEvent, "zrem"
	}
	d.keys.recount(s.object)
	m.signalModifiedByStore(db, s.keyBytes())
	m.emit(db, class, event, s.key())
}

// hasMember reports whether a value is a set or a sorted set with the given member.
func hasMember(v value, member []byte) (found bool) {
	switch v := v.(type) {
	case *set:
		found = v.has(member)
	case *zset:
		_, found = v.score(string(member))
	}
	return found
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
