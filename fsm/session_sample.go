package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
	"holdfast/fsm/session/scan"
	"holdfast/internal/detect"
)

// Limits on the sample of AuditSessions, which docs/reference/sessions.md states. The sessions and all other keys each get
// auditedKeys and auditedBytes.
const (
	auditedKeys      = 10_000
	auditedBytes     = 64 << 20
	otherValueBytes  = 64 << 10 // a longer value outside the policies is skipped, so that cached pages leave room for sessions
	auditedBatches   = 400      // ends the search for other keys among about 100,000 sessions
	auditedBatchKeys = 256      // keys that are copied under one lock, which bounds how long the audit blocks Apply
)

// SampleSize says what a SessionAudit rests on.
type SampleSize struct {
	SessionsRead, Sessions int // the keys under session policies
	OthersRead, Others     int // all other keys
}

// String says in a sentence what the audit has read, or is "" if there was none.
func (s SampleSize) String() string {
	if s == (SampleSize{}) {
		return ""
	}
	return fmt.Sprintf("The coverage check has read %d of %d sessions, and %d of %d other keys.", s.SessionsRead, s.Sessions, s.OthersRead, s.Others)
}

// keySample collects the keys for an audit.
type keySample struct {
	samples    []preset.Sample
	rules      *session.Rules
	fields     []string
	revoked    session.User
	keys, room int // how many more keys and bytes the current database may add
	batch      int // how many more keys may be visited under the current lock
}

// keySource iterates over one kind of keys in a database, from a position on. It returns the position at which it was
// stopped, or 0 at the end.
type keySource func(k *keySample, d *database, db int, from uint64) (next uint64)

// sampleKeys copies keys for an audit. It takes the first keys in hash order rather than random ones, so a finding persists
// as long as its cause. revoked is the user whose revoke is being checked, or Nobody.
func (m *Machine) sampleKeys(rules *session.Rules, revoked session.User) ([]preset.Sample, SampleSize) {
	var sessions, others []int
	m.mu.RLock()
	for _, d := range m.dbs {
		indexed, _, _, _ := d.sessions.Counts()
		sessions, others = append(sessions, indexed), append(others, max(0, d.keys.keys-indexed))
	}
	m.mu.RUnlock()
	k, size := keySample{revoked: revoked, rules: rules, fields: detect.Fields(rules)}, SampleSize{}
	size.SessionsRead, size.Sessions = k.addAll(m, sessions, (*keySample).addIndexed)
	size.OthersRead, size.Others = k.addAll(m, others, (*keySample).addUnruled)
	return k.samples, size
}

// addAll samples one kind of keys, of which each database has the given number. The smallest databases go first, and leave
// the rest of their share to the larger ones.
func (k *keySample) addAll(m *Machine, counts []int, source keySource) (read, total int) {
	var used []int
	for db, count := range counts {
		total += count
		if count > 0 {
			used = append(used, db)
		}
	}
	slices.SortStableFunc(used, func(a, b int) int { return counts[a] - counts[b] })
	k.room = 0
	for i, db := range used {
		share := min(counts[db], (auditedKeys-read)/(len(used)-i))
		k.keys = share
		k.room += auditedBytes / len(used)
		for from, batches := uint64(0), 0; batches == 0 || from != 0 && k.keys > 0 && k.room > 0 && batches < auditedBatches; batches++ {
			k.batch = auditedBatchKeys
			m.mu.RLock()
			if db < len(m.dbs) { // the number of databases may have shrunk since the last batch
				from = source(k, m.dbs[db], db, from)
			}
			m.mu.RUnlock()
		}
		read += share - k.keys
	}
	return read, total
}

// addIndexed samples the keys in a database's session index. A session whose user SESSION SETUSER has named is counted but
// not copied, because a revoke finds it whatever its value holds.
func (k *keySample) addIndexed(d *database, db int, from uint64) uint64 {
	for r := range d.sessions.From(session.Handle(from)) {
		if !k.visit() {
			return uint64(r.Handle)
		}
		k.keys--
		if !r.Named {
			k.add(new(d.slotOf(r.ID)), db, scan.MaxValueBytes, slices.Contains(d.sessions.Origins(r.ID), k.revoked))
		}
	}
	return 0
}

func (k *keySample) addUnruled(d *database, db int, from uint64) (next uint64) {
	d.keys.walk(from, func(s *slot) bool {
		if !k.visit() {
			next = s.hash
		} else if k.rules.Match(s.key()) == nil {
			k.keys--
			k.add(s, db, otherValueBytes, false)
		}
		return next == 0
	})
	return next
}

// visit reports whether another key may be visited under the current lock.
func (k *keySample) visit() bool {
	k.batch--
	return k.batch >= 0 && k.keys > 0 && k.room > 0
}

func (k *keySample) add(s *slot, db, maxBytes int, isHeir bool) {
	if s.missing() || len(s.key()) > maxPolicyPrefix {
		return
	}
	sample, size := sampleOf(s, k.fields, maxBytes)
	sample.DB, sample.IsHeir = db, isHeir
	k.room -= size
	if len(sample.Value)+len(sample.Fields) > 0 {
		k.samples = append(k.samples, sample)
	}
}

// sampleOf copies a key with its string value, or with the given fields of its hash, and returns the value bytes
// copied. It omits values longer than maxBytes.
func sampleOf(s *slot, fields []string, maxBytes int) (sample preset.Sample, size int) {
	take := func(value []byte) []byte {
		if len(value) > maxBytes {
			return nil
		}
		size += len(value)
		return bytes.Clone(value)
	}
	value, _ := bytesOf(s.value())
	sample = preset.Sample{Key: strings.Clone(s.key()), Value: take(value), Expires: s.deadline != 0}
	if h, isHash := s.value().(*hash); isHash {
		sample.Fields = map[string][]byte{}
		for _, name := range fields {
			if field, ok := h.get([]byte(name)); ok {
				sample.Fields[name] = take(field.value)
			}
		}
	}
	return sample, size
}
