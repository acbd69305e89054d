package fsm

import (
	"bytes"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// Limits on the sample of AuditSessions, which bound how long the audit blocks Apply. The keys under session policies
// and all other keys each get a budget of visitedKeys and auditedBytes, which is divided among the non-empty databases.
const (
	visitedKeys       = 10_000
	auditedBytes      = 2 << 20
	minAuditedBytes   = 1 << 10 // a shorter value counts as this many bytes against auditedBytes
	auditedValueBytes = 64 << 10
)

// keySample builds a stratified sample of the keys, one database at a time. Each keyKind gets only a share of the byte
// budget, so that a large cache or a busy application leaves room for the sessions of a small one.
type keySample struct {
	samples      []preset.Sample
	fields       []string
	visits, room int             // remaining budget: keys to visit, and bytes to sample
	taken        map[keyKind]int // bytes sampled so far of each kind
}

// keyKind is a stratum of a keySample: the properties that the sessions of one application have in common.
type keyKind struct {
	namespace string // the key's name up to and including the first colon, if the key is under no policy
	length    int    // the length of the key's name, if the key is under no policy

	group   session.Group
	hasUser bool
}

// sampleKeys copies some keys of each database for an audit. It takes the first keys in hash order rather than random
// ones, so a finding persists as long as its cause.
func (m *Machine) sampleKeys() []preset.Sample {
	var used []*database
	for _, d := range m.dbs {
		if d.keys.keys > 0 {
			used = append(used, d)
		}
	}
	k := keySample{fields: preset.Fields()}
	for _, d := range used {
		k.begin(len(used))
		k.addIndexed(d)
		k.begin(len(used))
		k.addUnruled(d, m.sessionRules())
	}
	return k.samples
}

func (k *keySample) begin(databases int) {
	k.visits, k.room, k.taken = visitedKeys/databases, auditedBytes/databases, map[keyKind]int{}
}

// addIndexed samples the keys in a database's session index. It skips sessions whose user SESSION SETUSER has named,
// because a revoke finds those whatever their values hold.
func (k *keySample) addIndexed(d *database) {
	share := k.room / 3
	for r := range d.sessions.From(0) {
		kind := keyKind{group: r.Group, hasUser: r.User != session.Nobody}
		if !r.Named && k.taken[kind] < share {
			k.add(kind, new(d.slotOf(r.ID)))
		}
		if !k.visit() {
			return
		}
	}
}

func (k *keySample) addUnruled(d *database, rules *session.Rules) {
	share := k.room / 16
	d.keys.walk(0, func(s *slot) bool {
		key := s.key()
		if len(key) > maxPolicyPrefix || rules.Match(key) != nil {
			return k.visit()
		}
		kind := keyKind{namespace: key[:strings.IndexByte(key, ':')+1], length: len(key)}
		if k.taken[kind] < share {
			k.add(kind, s)
		}
		return k.visit()
	})
}

// visit counts one visited key, and reports whether the budget allows visiting another.
func (k *keySample) visit() bool {
	k.visits--
	return k.visits > 0 && k.room > 0
}

func (k *keySample) add(kind keyKind, s *slot) {
	if s.missing() || len(s.key()) > maxPolicyPrefix {
		return
	}
	sample, size := sampleOf(s, k.fields)
	size = max(size, minAuditedBytes)
	k.taken[kind] += size
	k.room -= size
	if len(sample.Value)+len(sample.Fields) > 0 {
		k.samples = append(k.samples, sample)
	}
}

// sampleOf copies a key with its string value, or with the given fields of its hash, and returns the value bytes
// copied. It omits values longer than auditedValueBytes.
func sampleOf(s *slot, fields []string) (sample preset.Sample, size int) {
	take := func(value []byte) []byte {
		if len(value) > auditedValueBytes {
			return nil
		}
		size += len(value)
		return bytes.Clone(value)
	}
	value, _ := bytesOf(s.value())
	sample = preset.Sample{Key: strings.Clone(s.key()), Value: take(value)}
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
