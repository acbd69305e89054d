package detect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

const touchAdvice = "Most writes only extend sessions. POLICY SET %s TOUCH 5%%,local saves such writes. A session may then end up to 5 %% " +
	"of its TTL late, and a touch may answer 1 for a session that another host has just deleted. POLICY SET %[1]s TOUCH 0%% declines."

// AdviseTouch returns a hint for each detected prefix that the policy TOUCH suits, and the total number of touches (TTL
// extensions) that those policies would keep out of the log. touches holds the number of touches by key.
func AdviseTouch(samples []Sample, touches map[string]int, store Store) (advice []string, saved int) {
	if !store.runs(versionLocalTouches) {
		return nil, 0
	}
	e := Survey(samples, store.Rules, Answers{})
	for _, a := range e.applications {
		d := decision{application: a, evidence: &e, store: &store}
		d.checkPrefix()
		own := 0
		for _, s := range a.sessions[:a.signed] {
			own += touches[s.Key]
		}
		isSure := d.issues == nil && (a.signed > 1 || a.isDefault(a.prefix) || a.isHinted)
		if own > 0 && isSure && d.touchesOnlySessions() && !strings.Contains(a.prefix, "*") { // POLICY SET refuses a prefix with a *
			advice = append(advice, fmt.Sprintf(touchAdvice, Quote(a.prefix)))
			saved += own
		}
	}
	return advice, saved
}

// touchesOnlySessions reports whether the policy TOUCH on the application's prefix would spare other keys, because a SHAPE
// excludes them, or because the prefix has none.
func (d *decision) touchesOnlySessions() bool {
	if cmp.Or(d.store.Rules.Of(d.prefix), new(session.Rule)).Shape.String() != "" && d.store.runs(versionDescent) {
		return true
	}
	rule := NewRule(d.Preset, d.prefix, d.shapeFor(d.sessions), "")
	isOther := func(s Sample) bool {
		isStray := find(&d.scanner, rule, s).Reason == scan.Stray
		return strings.HasPrefix(s.Key, d.prefix) && (isStray || !covers(rule, strings.TrimSuffix(s.Key, d.LockSuffix)))
	}
	return d.prefix != "" && !slices.ContainsFunc(d.evidence.samples, isOther)
}
