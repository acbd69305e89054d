package preset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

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
	rule        *session.Rule // of the last session that has one
	ruled       map[int]bool  // by the position of the session: it is neither exempt nor outside every policy
	outside     bool
	byFramework bool // the policy reads the framework's own entry
}

func (f Finding) coverage(rules *session.Rules) coverage {
	c := coverage{users: users{ids: map[int]string{}, readings: f.readings}, ruled: map[int]bool{}}
	scanner := new(scan.Scanner)
	for at, s := range f.sessions {
		rule := rules.Match(s.Key)
		if rule == nil {
			c.outside = c.outside || f.Recognized > 0 || f.Doubt == "" && f.readings[0].values[at] != ""
		} else if !rule.Exempt {
			c.rule, c.ruled[at] = rule, true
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
		all = f.outside(rules)
	}
	if c.rule == nil {
		return all
	}
	read := &Reading{meaning: unrelated}
	for _, r := range f.readings {
		if r.meaning < read.meaning && names(c.rule.User, r.Path) {
			read = r
		}
	}
	for _, r := range f.readings {
		problem := c.problemAt(r, read, user)
		if problem == "" {
			continue
		}
		remedy, accepted := acceptance(c.rule, cmp.Or(r.guard, strings.TrimPrefix(r.Path, f.Preset.data+"."), f.Preset.Name))
		if !accepted {
			problem = fmt.Sprintf(problem, cmp.Or(r.Path, f.Preset.User))
			return append(all, Gap{Prefix: f.Prefix, Problem: problem, Remedy: "holdfast sessions detect prints the possible paths. " + remedy})
		}
	}
	return all
}

// canContradict reports whether different values at r show that one value at read stands for several people. The less certain read
// is, the more entries count, but never an account, because one person may have several.
func canContradict(r, read *Reading) bool {
	switch {
	case r.meaning <= userName:
		return true
	case strings.HasPrefix(r.Path, "account"):
		return false
	case read.meaning == userName: // it may be a name for display
		return r.meaning == roleUser || r.meaning <= possibleUser && r.object() == ""
	}
	return r.isName() && !read.isPlain()
}

// problemAt returns a value for Gap.Problem, with %s for the path of r, or "". read is the entry that the policy reads.
func (c coverage) problemAt(r, read *Reading, user string) string {
	isRuled := func(at int) bool { return c.ruled[at] }
	isUnread := func(at int, id string) bool {
		return isRuled(at) && c.ids[at] != id && !strings.Contains(c.rule.User, r.guard)
	}
	isSpared := func(at int, id string) bool { return isRuled(at) && id == user && c.ids[at] != user }
	isLogin := r.meaning <= userName || r.meaning == roleUser && r.endsWith("id")
	mayBeLogin := r.meaning == otherID || r.endsWith("id") || r.Path == "email"
	switch {
	case slices.ContainsFunc(c.missedBy(r), isRuled):
		return "seem logged in at %s, but the policy finds no user in them"
	case r.meaning == guardUser && r.holdsFor(isUnread):
		return "have a second login at %s, which the policy does not read"
	case canContradict(r, read) && !c.byFramework && areShared(c.ids, r.values):
		return "differ at %s although the policy finds one user in them, so a revoke can log out several people"
	case (isLogin || mayBeLogin && !c.accompany(r)) && r.holdsFor(isSpared):
		return "hold this id at %s, which the policy does not take for their user"
	}
	return ""
}
