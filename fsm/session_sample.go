package fsm

import (
	"bytes"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// These bound how long an audit keeps entries from being applied. The first two hold for the keys under policies and again for the
// others, and the databases with keys share them.
const (
	visitedKeys       = 10_000
	auditedBytes      = 2 << 20
	leastAuditedBytes = 1 << 10 // what a shorter value counts as
	auditedValueBytes = 64 << 10
)

// keySample is a stratified sample of one database. Each kind of key gets only a part of it, so that a large cache or a busy
// application leaves room for the sessions of a small one.
type keySample struct {
	samples      []preset.Sample
	fields       []string
	visits, room int             // that are left
	taken        map[keyKind]int // bytes
}

// keyKind is what the sessions of one application have in common.
type keyKind struct {
	namespace string // of a key under no policy: its name up to the first colon
	length    int    // of that key

	group   session.Group
	hasUser bool
}

// sampleKeys copies some keys of each database. They are the first in the order of their hashes, so a finding lasts as long as
// its cause.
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

// addIndexed leaves out the sessions whose user SESSION SETUSER has named, because a revoke finds them whatever they hold.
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

// visit counts a key, and reports whether the next may be visited.
func (k *keySample) visit() bool {
	k.visits--
	return k.visits > 0 && k.room > 0
}

func (k *keySample) add(kind keyKind, s *slot) {
	if s.missing() || len(s.key()) > maxPolicyPrefix {
		return
	}
	sample, size := sampleOf(s, k.fields)
	size = max(size, leastAuditedBytes)
	k.taken[kind] += size
	k.room -= size
	if len(sample.Value)+len(sample.Fields) > 0 {
		k.samples = append(k.samples, sample)
	}
}

// sampleOf copies a string, or some fields of a hash, and returns their size. It leaves out long values.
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
