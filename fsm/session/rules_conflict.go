package session

import (
	"fmt"
	"slices"
	"strings"
)

// CheckChange returns an error if a change of policies would not do what the operator must have meant, such as a limit
// on a prefix that misses the sessions. It reports only conflicts that the change introduces, so policies that are
// already stored never block another change.
func CheckChange(before, after []Policy) error {
	known := map[conflict]bool{}
	for _, c := range conflicts(before) {
		known[c] = true
	}
	for _, c := range conflicts(after) {
		if !known[c] {
			return fmt.Errorf("%s on the prefix %q %s", strings.ToUpper(c.Kind), c.Prefix, c.why)
		}
	}
	return nil
}

type conflict struct {
	Policy
	why string
}

func conflicts(policies []Policy) (all []conflict) {
	rules := Compile(policies)
	for _, p := range policies {
		if why := rules.objection(p); why != "" {
			all = append(all, conflict{p, why})
		}
	}
	return all
}

// objection says why p, one of the policies that the rules were compiled from, conflicts with the rest. It returns ""
// if p does not.
func (r *Rules) objection(p Policy) string {
	if r.Of(p.Prefix).User != "" {
		return ""
	}
	if p.Kind == "anonymous" && !strings.EqualFold(p.Value, "keep") {
		return "needs USER, without which Holdfast cannot tell which sessions are anonymous: it belongs on the prefix of a preset"
	}
	const fix = "it belongs on that prefix"
	limits := slices.Contains([]string{"guest", "fence", "lifetime", "idle", "cap", "probation"}, p.Kind) && !strings.EqualFold(p.Value, "off")
	for _, app := range r.all {
		rest, inside := strings.CutPrefix(p.Prefix, app.Prefix)
		switch {
		case app.User == "" || app.App != app.Prefix:
		case limits && strings.HasPrefix(app.Prefix, p.Prefix):
			return fmt.Sprintf("would apply to other keys, but not to the sessions under %q, which have their own USER: "+fix,
				app.Prefix)
		case inside && app.Shape.MayBegin(rest):
			return fmt.Sprintf("would take sessions from the policy of %q, whose SHAPE keeps a longer prefix from inheriting USER: "+fix,
				app.Prefix)
		}
	}
	return ""
}
