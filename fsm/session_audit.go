package fsm

import (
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

	Exempt bool // as in session.Rule
}

// SessionAudit says how well the session policies cover the sessions.
type SessionAudit struct {
	Policies []PolicyAudit
	Gaps     []preset.Gap // in a sample of the keys
}

// AuditPolicies returns the Policies of AuditSessions.
func (m *Machine) AuditPolicies() []PolicyAudit { return m.AuditSessions("").Policies }

// AuditSessions examines the session policies in this copy of the state. user is as for preset.Gaps. The result is empty
// without such a policy, and before cluster version 4.
func (m *Machine) AuditSessions(user string) SessionAudit {
	audits, rules, samples := m.gatherAudits()
	if len(audits) == 0 {
		return SessionAudit{}
	}
	gaps := preset.Gaps(samples, rules, user) // without the lock
	matched := map[string]int{}               // by application
	for _, audit := range audits {
		matched[rules.Of(audit.Prefix).App] += audit.Keys - audit.Foreign
	}
	for i, audit := range audits {
		rule := rules.Of(audit.Prefix)
		isIdle := rule.User != "" && rule.App == rule.Prefix && matched[rule.App] == 0 && !audit.Indexing
		for _, gap := range gaps {
			if isIdle && gap.Outside {
				audits[i].Missed = append(audits[i].Missed, gap.Prefix)
			}
		}
	}
	return SessionAudit{audits, gaps}
}

func (m *Machine) gatherAudits() (audits []PolicyAudit, rules *session.Rules, samples []preset.Sample) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	rules = m.sessionRules()
	for _, stats := range m.prefixStats() {
		rule := rules.Of(stats.Prefix)
		audit := PolicyAudit{PrefixStats: stats, Exempt: rule.Exempt}
		if rule.Guest == "" && !stats.Indexing && m.since(VersionGuests) {
			audit.Guest, audit.Guests = m.likelyGuest(rule, stats.Sessions)
		}
		audits = append(audits, audit)
	}
	if len(audits) > 0 {
		samples = m.sampleKeys()
	}
	return audits, rules, samples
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
