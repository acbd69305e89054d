package fsm

import (
	"bytes"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// PolicyAudit is what the presets of this release have to say about a session policy. Since they change without a cluster
// version, no reply to a command contains it.
type PolicyAudit struct {
	PrefixStats

	// Missed has the prefixes of sessions under no policy. It is filled only if this one matches no session.
	Missed []string

	// Guest is an id that commonly stands for guests and has most of the sessions, or "". Guests is their number.
	Guest  string
	Guests int
}

// AuditPolicies examines the session policies in this copy of the state. It returns nil before cluster version 4.
func (m *Machine) AuditPolicies() []PolicyAudit {
	audits, idle, samples := m.gatherAudits()
	if len(samples) == 0 {
		return audits
	}
	for _, f := range preset.Detect(samples) { // without the lock
		if f.Recognized == 0 && f.Doubt != "" {
			continue
		}
		for _, i := range idle {
			audits[i].Missed = append(audits[i].Missed, f.Prefix)
		}
	}
	return audits
}

// gatherAudits also returns the positions of the policies that match no session, and if there are any, keys to look at instead.
func (m *Machine) gatherAudits() (audits []PolicyAudit, idle []int, samples []preset.Sample) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	rules := m.sessionRules()
	matched := map[string]int{} // by application
	for _, stats := range m.prefixStats() {
		rule := rules.Of(stats.Prefix)
		matched[rule.App] += stats.Keys - stats.Foreign
		audit := PolicyAudit{PrefixStats: stats}
		if rule.Guest == "" && !stats.Indexing && m.since(VersionGuests) {
			audit.Guest, audit.Guests = m.likelyGuest(rule, stats.Sessions)
		}
		audits = append(audits, audit)
	}
	for i, audit := range audits {
		if rule := rules.Of(audit.Prefix); rule.User != "" && rule.App == rule.Prefix && matched[rule.App] == 0 && !audit.Indexing {
			idle = append(idle, i)
		}
	}
	if len(idle) > 0 {
		samples = m.sampleUnruled()
	}
	return audits, idle, samples
}

func (m *Machine) likelyGuest(rule *session.Rule, sessions int) (id string, own int) {
	for _, id := range preset.GuestIDs() {
		user, own := session.UserOf([]byte(id)), 0
		for _, d := range m.dbs {
			own += d.sessions.Count(user, rule.Group)
		}
		if preset.AreGuests(own, sessions) {
			return id, own
		}
	}
	return "", 0
}

// These bound how long an audit keeps entries from being applied. The databases with keys share the first two.
const (
	auditedKeys       = 2000
	auditedBytes      = 2 << 20
	auditedValueBytes = 16 << 10
)

// sampleUnruled copies some of the keys that are under no session policy. Their order is that of their hashes.
func (m *Machine) sampleUnruled() (samples []preset.Sample) {
	fields := preset.Fields()
	used := slices.DeleteFunc(slices.Clone(m.dbs), func(d *database) bool { return d.keys.keys == 0 })
	for _, d := range used {
		keys, room := auditedKeys/len(used), auditedBytes/len(used)
		d.keys.walk(0, func(s *slot) bool {
			keys--
			if len(s.key()) <= maxPolicyPrefix && m.ruleOf(s.key()) == nil {
				sample, size := sampleOf(s, fields)
				if size > 0 {
					samples = append(samples, sample)
				}
				room -= size
			}
			return keys > 0 && room > 0
		})
	}
	return samples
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
