package fsm

import (
	"fmt"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
	"holdfast/internal/detect"
)

// PolicyAudit is the result of checking one session policy against this release's framework presets. Presets change
// without a new cluster version, so no reply of the state machine may contain a PolicyAudit.
type PolicyAudit struct {
	PrefixStats

	// Missed lists the prefixes of sessions that are under no policy. It is filled only if the audited policy matches
	// no session.
	Missed []string

	// Guest is a user id that commonly stands for guests and owns most of the policy's sessions, or "" if there is
	// none. Guests is the number of its sessions.
	Guest  string
	Guests int

	Rule *session.Rule // the audited policies, which the caller must not modify

	Exempt bool // the operator leaves these sessions unprotected on purpose: see session.Rule.Exempt

	// DroppedLogins is the number of real logins that the fence seems to have dropped in the last hour, and LoginRemedy
	// says in whole sentences how to stop that.
	DroppedLogins int
	LoginRemedy   string
}

// SessionAudit says how well the session policies cover the sessions.
type SessionAudit struct {
	Policies []PolicyAudit
	Gaps     []preset.Gap // the coverage gaps found in a sample of the keys
	Sampled  SampleSize   // what that sample was

	Unsafe []UnsafePolicy

	policies *policies // those that Gaps was found under
	verdicts string    // what the counts of session.Habits said then
}

// UnsafePolicy is a session policy that can harm users whatever the sessions look like, and that the operator has not
// accepted. Problem and Remedy are whole sentences.
type UnsafePolicy struct {
	Problem, Remedy string
	AwaitsVersion   bool // the remedy needs a higher cluster version
}

// AuditPolicies returns the result of checking each session policy, which is the field Policies of AuditSessions("").
func (m *Machine) AuditPolicies() []PolicyAudit { return m.AuditSessions("").Policies }

// AuditSessions checks how well the session policies cover the sessions in this copy of the state. If user is not "",
// it also looks for that user id in sessions that a revoke would miss. The result is empty if there is no session
// policy, and before cluster version 4.
func (m *Machine) AuditSessions(user string) SessionAudit {
	return m.auditSessions(user, SessionAudit{})
}

// RefreshAudit is like AuditSessions(""), but takes the gaps from an earlier result of that if the policies are the same,
// and their counts say the same.
// It then needs no sample, which is most of the work.
func (m *Machine) RefreshAudit(earlier SessionAudit) SessionAudit {
	return m.auditSessions("", earlier)
}

func (m *Machine) auditSessions(user string, earlier SessionAudit) SessionAudit {
	current := m.policyList.Load()
	audits, store := m.gatherAudits()
	if len(audits) == 0 {
		return SessionAudit{}
	}
	rules, gaps, size := store.Rules, earlier.Gaps, earlier.Sampled
	verdicts := verdictsOf(audits)
	if earlier.policies != current || earlier.verdicts != verdicts {
		var samples []preset.Sample
		samples, size = m.sampleKeys(rules, session.UserOf([]byte(user)))
		gaps = detect.Survey(samples, rules, detect.Answers{Revoked: user}).Decide(store).Gaps()
	}
	matched := map[string]int{} // number of sessions of each application, by Rule.App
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
	return SessionAudit{audits, gaps, size, unsafePolicies(&store), current, verdicts}
}

// verdictsOf sums up the counts of session.Habits, as far as the gaps depend on them.
func verdictsOf(audits []PolicyAudit) string {
	var verdicts strings.Builder
	for _, a := range audits {
		fmt.Fprintln(&verdicts, a.LosesMarks(), a.RenewsIDs(), a.ChangesIDs())
	}
	return verdicts.String()
}

// InheritedPolicy is a policy ANONYMOUS unread or TOUCH from before VersionDescent, which the operator may not have chosen.
type InheritedPolicy struct{ Prefix, Kind, Value string }

// InheritedPolicies returns those policies, unless the operator has set them again since.
func (m *Machine) InheritedPolicies() (all []InheritedPolicy) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, p := range m.policies() {
		if p.isTrade() && (p.planned || !m.since(VersionDescent)) {
			all = append(all, InheritedPolicy{p.prefix, strings.ToUpper(p.kind), p.value})
		}
	}
	return all
}

func unsafePolicies(store *detect.Store) (all []UnsafePolicy) {
	for _, rule := range store.Rules.All() {
		for _, issue := range store.UnsafePolicies(rule) {
			if !issue.Accepted {
				problem := issue.Problem()
				sentence := strings.ToUpper(problem[:1]) + problem[1:] + "."
				all = append(all, UnsafePolicy{sentence, issue.Remedy(detect.Inline), issue.AwaitsVersion})
			}
		}
	}
	return all
}

func (m *Machine) gatherAudits() (audits []PolicyAudit, store detect.Store) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	rules := m.sessionRules()
	store = detect.Store{Version: int(m.version), Rules: rules, HadUser: map[string]bool{}, Partial: true,
		Habits: map[string]session.Habits{}, SetByHand: map[string][]string{}}
	for _, p := range m.policies() {
		store.Policies = append(store.Policies, session.Policy{Prefix: p.prefix, Kind: p.kind, Value: p.value})
	}
	for _, stats := range m.prefixStats() {
		rule := rules.Of(stats.Prefix)
		audit := PolicyAudit{PrefixStats: stats, Rule: rule, Exempt: rule.Exempt}
		audit.DroppedLogins = m.sessions.history.DroppedLogins(rule.Prefix, int64(m.clock))
		audit.LoginRemedy = detect.LoginRemedy(rule)
		if rule.Guest == "" && !stats.Indexing && m.since(VersionGuests) {
			audit.Guest, audit.Guests = m.likelyGuest(rule, stats.Sessions)
		}
		store.HadUser[rule.Prefix] = stats.HadUser
		store.Habits[rule.Prefix], store.SetByHand[rule.Prefix] = stats.Habits, stats.SetByHand
		audits = append(audits, audit)
	}
	return audits, store
}

func (m *Machine) likelyGuest(rule *session.Rule, sessions int) (id string, own int) {
	for _, id := range detect.GuestIDs() {
		user, own := session.UserOf([]byte(id)), 0
		for _, d := range m.dbs {
			own += d.sessions.Count(user, rule.Group)
		}
		if detect.AreGuests(own, sessions) {
			return id, own
		}
	}
	return "", 0
}
