package preset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// IsExempt reports whether the operator leaves all of the finding's sessions unprotected on purpose: see
// session.Rule.Exempt.
func (f Finding) IsExempt(rules *session.Rules) bool {
	return !slices.ContainsFunc(f.sessions, func(s Sample) bool {
		rule := rules.Match(s.Key)
		return rule == nil || !rule.Exempt
	})
}

// coverage describes how the policies in force treat the sessions of a Finding.
type coverage struct {
	users
	rule        *session.Rule // the non-exempt rule of the last sampled session that has one; nil if none has
	ruled       map[int]bool  // the sessions, by index in Finding.sessions, that are under a non-exempt rule
	outside     bool
	byFramework bool // the rule's path includes the entry in which the framework itself stores the user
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

// Gaps compares the finding's sessions with the rules, and returns the gaps in their coverage. If user is not "", it
// also looks for that user id in the sessions that a revoke of the user would miss.
func (f Finding) Gaps(rules *session.Rules, user string) (all []Gap) {
	if f.Recognized == 0 && f.Prefix == "" && f.Doubt != "" {
		return nil // no session was recognized and the keys have no prefix, so nothing distinguishes them from other data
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

// canContradict reports whether r, an entry of the session values, can serve as evidence that the policy confuses
// several people. The parameter read is the entry from which the policy takes the user id, and the evidence is that
// sessions with the same id differ at r. The less certain it is that the policy's entry names the user, the more kinds
// of entry count as evidence. An entry that identifies an account, such as account.id, does not count, because one
// person may have several accounts.
func canContradict(r, read *Reading) bool {
	switch {
	case r.meaning <= userName:
		return true
	case strings.HasPrefix(r.entry, "account"):
		return false
	case read.meaning == userName: // the policy may be reading a display name, which is not unique
		return r.meaning == roleUser || r.meaning <= possibleUser && r.object() == ""
	}
	return r.isName() && !read.isPlain()
}

// problemAt returns the Gap.Problem that r, an entry of the session values, reveals, with %s in place of r's path, or
// "" if it reveals none. The parameter read is the entry from which the policy takes the user id, and user is the user
// id that Gaps is looking for, or "".
func (c coverage) problemAt(r, read *Reading, user string) string {
	isRuled := func(at int) bool { return c.ruled[at] }
	isUnread := func(at int, id string) bool {
		return isRuled(at) && c.ids[at] != id && !strings.Contains(c.rule.User, r.guard)
	}
	isSpared := func(at int, id string) bool { return isRuled(at) && id == user && c.ids[at] != user }
	isLogin := r.meaning <= userName || r.meaning == roleUser && r.endsWith("id")
	mayBeLogin := r.meaning == otherID || r.endsWith("id") || r.entry == "email"
	switch {
	case slices.ContainsFunc(c.missedBy(r), isRuled):
		return "seem logged in at %s, but the policy finds no user in them"
	case r.meaning == guardUser && r.holdsFor(isUnread):
		return "have a second login at %s, which the policy does not read"
	case canContradict(r, read) && !c.byFramework && areShared(c.ids, r.values):
		return "differ at %s although the policy finds one user in them, so a revoke can log out several people"
	case (isLogin || mayBeLogin && !c.coOccurWith(r)) && r.holdsFor(isSpared):
		return "hold this id at %s, which the policy does not take for their user"
	}
	return ""
}
