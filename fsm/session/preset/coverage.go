package preset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// Gap is a reason why a revoke may not end exactly the sessions of its user. Its texts contain no session id and no value.
type Gap struct {
	Prefix  string
	Problem string // the end of a sentence about some sessions under the prefix
	Remedy  string // whole sentences
	Outside bool   // no policy applies to those sessions
}

// String returns the gap as a clause.
func (g Gap) String() string {
	return fmt.Sprintf("sessions under the prefix %q %s", g.Prefix, g.Problem)
}

// Gaps compares the sessions among the samples with the policies. Unless user is "", it also looks for that id in the sessions
// that a revoke would spare.
func Gaps(samples []Sample, rules *session.Rules, user string) (all []Gap) {
	for _, f := range DetectWith(samples, Hints{Rules: rules}) {
		if f.prefixDoubt != "" { // it may hold a part of an id
			f.Prefix, f.Shape, f.Preset.Shape = f.Prefix[:strings.Index(f.Prefix, ":")+1], "", ""
		}
		for _, g := range f.Gaps(rules, user) {
			if !slices.Contains(all, g) && len(all) < 4*maxApplications {
				all = append(all, g)
			}
		}
	}
	return all
}

// IsExempt reports whether the operator leaves the sessions unprotected on purpose.
func (f Finding) IsExempt(rules *session.Rules) bool {
	return !slices.ContainsFunc(f.sessions, func(s Sample) bool {
		rule := rules.Match(s.Key)
		return rule == nil || !rule.Exempt
	})
}

// coverage is what the policies in force make of the sessions of a finding.
type coverage struct {
	users
	rules   map[int]*session.Rule // by the position of the session, unless it is exempt or outside every policy
	outside bool
}

func (f Finding) coverage(rules *session.Rules) coverage {
	c := coverage{users: users{ids: map[int]string{}, readings: f.readings}, rules: map[int]*session.Rule{}}
	scanner := new(scan.Scanner)
	for at, s := range f.sessions {
		rule := rules.Match(s.Key)
		if rule == nil {
			c.outside = c.outside || f.Recognized > 0 || f.Doubt == "" && f.readings[0].values[at] != ""
		} else if !rule.Exempt {
			c.rules[at] = rule
			c.ids[at] = string(readerOf(rule, scanner).find(s).User)
			if rule.IsGuest([]byte(c.ids[at])) {
				c.ids[at] = GuestIDs()[0]
			}
			c.byFramework = c.byFramework || f.Preset.User != "" && strings.Contains(rule.User, f.Preset.User)
		}
	}
	return c
}

// Gaps is the function Gaps for the sessions of one finding.
func (f Finding) Gaps(rules *session.Rules, user string) (all []Gap) {
	if f.Recognized == 0 && f.Prefix == "" && f.Doubt != "" {
		return nil // nothing tells these keys from other data
	}
	c := f.coverage(rules)
	if c.outside {
		all = append(all, Gap{f.Prefix, "lie outside every session policy", f.remedyForOutside(rules), true})
	}
	for _, r := range f.readings {
		problem := c.problemAt(r, user)
		if problem != "" {
			const remedy = "holdfast sessions detect prints the policies that would fit."
			return append(all, Gap{f.Prefix, fmt.Sprintf(problem, cmp.Or(r.Path, f.Preset.User)), remedy, false})
		}
	}
	return all
}

func (f Finding) remedyForOutside(rules *session.Rules) string {
	if rules.Has(f.Prefix) {
		return "Their ids lack the SHAPE of that prefix. holdfast sessions detect prints one that fits."
	}
	options := "FENCE off"
	shape := cmp.Or(f.Shape, f.Preset.Shape)
	if shape != "" {
		options += " SHAPE " + Quote(shape)
	}
	return fmt.Sprintf("holdfast sessions detect --apply protects them. To leave them unprotected, run POLICY SET %s %s.", Quote(f.Prefix), options)
}

// problemAt returns a value for Gap.Problem, with %s for the path of a reading, or "".
func (c coverage) problemAt(r *Reading, user string) string {
	isRuled := func(at int) bool { return c.rules[at] != nil }
	isUnread := func(at int, id string) bool {
		return isRuled(at) && c.ids[at] != id && !strings.Contains(c.rules[at].User, r.guard)
	}
	isSpared := func(at int, id string) bool { return isRuled(at) && id == user && c.ids[at] != user }
	mayBeRole := r.meaning == otherID || r.meaning == possibleUser && strings.HasSuffix(strings.ToLower(r.Path), "id")
	switch {
	case slices.ContainsFunc(c.missedBy(r), isRuled):
		return "seem logged in at %s, but the policy finds no user in them"
	case r.meaning == guardUser && r.holdsFor(isUnread):
		return "have a second login at %s, which the policy does not read"
	case r.meaning <= userName && !c.byFramework && areShared(c.ids, r.values):
		return "differ at %s although the policy finds one user in them, so a revoke can log out several people"
	case (r.meaning <= userName || mayBeRole && !c.accompany(r)) && r.holdsFor(isSpared):
		return "hold this id at %s, which the policy does not take for their user"
	}
	return ""
}
