package fsm

import (
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// PlannedOption is an option of POLICY SET whose value lists kinds of policy, separated by commas. It changes no value, but
// records that holdfast sessions detect --apply has set those policies of the prefix, and may therefore change them again.
const PlannedOption = "PLANNED"

// asPlanned returns a copy of the policies in which those that PlannedOption names are flagged.
func (p policies) asPlanned(prefix, kinds string) policies {
	changed := slices.Clone(p)
	for kind := range strings.SplitSeq(strings.ToLower(kinds), ",") {
		if one := changed.at(kind, prefix); one != nil {
			one.planned = true
		}
	}
	return changed
}

// setByHand returns the kinds of session policy that the operator has set on exactly a prefix, rather than a preset or a plan.
func (p policies) setByHand(prefix string) (kinds []string) {
	for _, one := range p {
		if one.prefix == prefix && session.IsKind(one.kind) && !one.ofPreset && !one.planned {
			kinds = append(kinds, one.kind)
		}
	}
	return kinds
}

// acceptedEviction is the name by which the policy ACCEPT says that ANONYMOUS evict is wanted.
const acceptedEviction = "evicts-all"

// migratePolicies runs when the cluster version rises to VersionDescent. Under earlier versions, holdfast sessions detect
// --apply has set ANONYMOUS and TOUCH unasked. ANONYMOUS evict logs people out, and becomes unread unless it was accepted. The
// others stay, and are flagged as planned, so that the upgrade can name them.
func (m *Machine) migratePolicies() {
	all := slices.Clone(m.policies())
	for i := range all {
		one := &all[i]
		accept := all.at(AcceptPolicy, one.prefix)
		isAccepted := accept != nil && slices.Contains(strings.Split(accept.value, ","), acceptedEviction)
		if one.kind == anonymousPolicy && strings.EqualFold(one.value, "evict") && !isAccepted {
			one.value = "unread"
		}
		one.planned = one.isTrade()
	}
	m.policyList.set(nil, &all)
}

// isTrade reports whether a policy is ANONYMOUS unread or a TOUCH with an effect, which trade something for room or speed.
func (p *prefixPolicy) isTrade() bool {
	return p.kind == anonymousPolicy && strings.EqualFold(p.value, "unread") || p.kind == touchPolicy && (p.number != 0 || p.local)
}
