package preset

import (
	"cmp"
	"fmt"
	"regexp"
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
	Excess  bool   // the policy misses nothing, but takes other keys for sessions
}

// String returns the gap as a clause.
func (g Gap) String() string {
	return fmt.Sprintf("sessions under the prefix %q %s", g.Prefix, g.Problem)
}

// Gaps compares the sessions among the samples with the policies. Unless user is "", it also looks for that id in the sessions
// that a revoke would spare.
func Gaps(samples []Sample, rules *session.Rules, user string) (all []Gap) {
	for _, f := range DetectWith(samples, Hints{Rules: rules}) {
		excess := f.excess(rules)
		if f.prefixDoubt != "" { // it may hold a part of an id
			f.Prefix = f.Prefix[:strings.Index(f.Prefix[:min(len(f.Prefix), leastID)], ":")+1]
		}
		for _, g := range append(f.Gaps(rules, user), excess...) {
			if !slices.Contains(all, g) && len(all) < 4*maxApplications {
				all = append(all, g)
			}
		}
	}
	for _, rule := range rules.All() {
		for _, g := range otherIDs(samples, rules, rule) {
			if !slices.Contains(all, g) {
				all = append(all, g)
			}
		}
	}
	return all
}

var randomID, beginsWithWord = regexp.MustCompile(`^[\w,+/=-]{16,}$`), regexp.MustCompile(`^[a-z]{3,7}[_-]`)

// otherIDs returns a gap if only the SHAPE keeps users from a rule, in a framework whose sessions are not recognized under new ids.
func otherIDs(samples []Sample, rules *session.Rules, rule *session.Rule) []Gap {
	r := readerOf(rule, new(scan.Scanner))
	isMissed := func(s Sample) bool {
		id, ok := strings.CutPrefix(s.Key, rule.Prefix)
		return ok && rules.Match(s.Key) == nil && randomID.MatchString(id) && !beginsWithWord.MatchString(id) &&
			CachedDB([]Sample{s}) == 0 && r.find(s).Outcome == scan.User
	}
	for _, p := range All() {
		if p.isKnownByKey() && strings.HasPrefix(rule.User, p.Root) && slices.ContainsFunc(samples, isMissed) {
			return Finding{Prefix: rule.Prefix}.outside(rules)
		}
	}
	return nil
}

// excess returns a gap if a policy without SHAPE finds users in keys that are no sessions.
func (f Finding) excess(rules *session.Rules) []Gap {
	rule := rules.Of(f.Prefix)
	if rule == nil || rule.Shape.String() != "" || f.Shape == "" || f.Recognized == 0 {
		return nil
	}
	others, narrowed := f.samples[len(f.sessions):], *rule
	narrowed.Shape, _ = scan.ParseShape(f.Shape)
	if Try(rule, others).Users == Try(&narrowed, others).Users {
		return nil
	}
	remedy := fmt.Sprintf("If all session ids have this form, run POLICY SET %s SHAPE %s.", Quote(f.Prefix), Quote(f.Shape))
	return []Gap{{Prefix: f.Prefix, Problem: "share their policy with other records, which can lose writes", Remedy: remedy, Excess: true}}
}

// leadingFormats matches the beginning of a path up to the application's data. Another root would change what is unreadable, and where
// marks go.
var leadingFormats = regexp.MustCompile(`(@\w+|\(@[@\w|]+\))(\.(@\w+|\(@[@\w|]+\)|Values))*`)

// acceptance says how an operator accepts the gap with a name, and whether they have. They add an alternative to the path that
// leads nowhere, so it changes the outcome of no log entry.
func acceptance(rule *session.Rule, name string) (how string, accepted bool) {
	option := "FENCE off"
	if rule.User != "" {
		option = "USER " + Quote(rule.User+"|"+leadingFormats.FindString(rule.User)+".ignore."+name)
	}
	return fmt.Sprintf("To accept this, run POLICY SET %s %s.", Quote(rule.App), option), names(rule.User, "ignore."+name)
}

// names reports whether an alternative of a path ends with some steps.
func names(path, steps string) bool {
	parts := strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune("(|)", r) })
	return steps != "" && slices.ContainsFunc(parts, func(part string) bool { return strings.HasSuffix("."+part, "."+steps) })
}

// outside returns the gap of sessions under no policy, unless the operator has accepted it.
func (f Finding) outside(rules *session.Rules) []Gap {
	remedy := "To protect them, log in there and run holdfast sessions detect --apply. To leave them unprotected, "
	rule, shape := rules.Of(f.Prefix), cmp.Or(f.Shape, f.Preset.Shape)
	switch {
	case rule != nil && rule.User != "":
		how, accepted := acceptance(rule, "shape")
		if accepted {
			return nil
		}
		remedy = "Their ids lack the SHAPE of that prefix: widen it, or give them another prefix. " + how
	case f.prefixDoubt != "" || f.Prefix+shape == "": // FENCE off there would exempt other applications
		remedy += "set FENCE off on the whole prefix of their keys."
	default:
		remedy += fmt.Sprintf("run POLICY SET %s FENCE off SHAPE %s.", Quote(f.Prefix), Quote(shape))
	}
	return []Gap{{Prefix: f.Prefix, Problem: "lie outside every session policy", Remedy: remedy, Outside: true}}
}
