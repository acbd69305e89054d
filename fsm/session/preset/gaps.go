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

// Gap is a flaw in the coverage of session policies: a reason why a revoke may not end exactly its user's sessions. Its
// texts contain no session id and no value.
type Gap struct {
	Prefix  string
	Problem string // what is wrong, worded to follow "sessions under the prefix ..."
	Remedy  string // what the operator can do about it, in whole sentences
	Outside bool   // the affected sessions are under no policy
	Excess  bool   // the policy misses no session, but mistakes other keys for sessions
}

// String describes the gap in a lower-case clause: the prefix and the Problem.
func (g Gap) String() string {
	return fmt.Sprintf("sessions under the prefix %q %s", g.Prefix, g.Problem)
}

// Gaps detects the sessions among the samples, and returns the gaps in their coverage by the rules. If user is not "",
// it also looks for that user id in the sessions that a revoke of the user would miss.
func Gaps(samples []Sample, rules *session.Rules, user string) (all []Gap) {
	for _, f := range DetectWith(samples, Hints{Rules: rules}) {
		excess := f.excess(rules)
		if f.prefixDoubt != "" { // shorten a key prefix that was not detected with certainty, because it may contain part of a session id
			f.Prefix = f.Prefix[:strings.Index(f.Prefix[:min(len(f.Prefix), minIDLength)], ":")+1]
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

// otherIDs returns a gap if some keys with a user are outside a rule only because their ids do not fit its SHAPE. It
// covers the frameworks that are recognized by their keys, whose sessions DetectWith misses once the form of their ids
// changes.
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

// excess returns a gap if a policy without SHAPE finds users in keys that are not sessions.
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

// leadingFormats matches the beginning of a USER path, up to the application's data. The alternative that the function
// acceptance proposes must have the same beginning, because a different one would change which values are unreadable,
// and where fencing tokens are stored.
var leadingFormats = regexp.MustCompile(`(@\w+|\(@[@\w|]+\))(\.(@\w+|\(@[@\w|]+\)|Values))*`)

// acceptance returns the instruction by which an operator accepts the gap with the given name, and whether the operator
// has done so. The operator adds an alternative ending in ignore.NAME to the USER path. That alternative matches
// nothing in a session, so it changes the result of no log entry.
func acceptance(rule *session.Rule, name string) (how string, accepted bool) {
	option := "FENCE off"
	if rule.User != "" {
		option = "USER " + Quote(rule.User+"|"+leadingFormats.FindString(rule.User)+".ignore."+name)
	}
	return fmt.Sprintf("To accept this, run POLICY SET %s %s.", Quote(rule.App), option), names(rule.User, "ignore."+name)
}

// names reports whether any alternative of a path ends with the given dot-separated steps.
func names(path, steps string) bool {
	parts := strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune("(|)", r) })
	return steps != "" && slices.ContainsFunc(parts, func(part string) bool { return strings.HasSuffix("."+part, "."+steps) })
}

// outside returns the gap for sessions that are under no policy, or nil if the operator has accepted that gap.
func (f Finding) outside(rules *session.Rules) []Gap {
	const widen = "Their ids lack the SHAPE of that prefix: widen it, or give them another prefix."
	remedy := "To protect them, log in there and run holdfast sessions detect --apply. To leave them unprotected, "
	rule, shape := rules.Of(f.Prefix), cmp.Or(f.Shape, f.Preset.Shape)
	switch {
	case rule != nil && rule.User != "":
		how, accepted := acceptance(rule, "shape")
		if accepted {
			return nil
		}
		remedy = widen + " " + how
	case rule != nil && rule.Shape.String() != "" && !rule.Exempt:
		remedy = widen // FENCE off or a preset would end the protection of the sessions that have the SHAPE
	case f.prefixDoubt != "" || f.Prefix+shape == "":
		// Do not name the detected prefix in the advice if it is uncertain or empty: FENCE off on it would exempt other
		// applications too.
		remedy += "set FENCE off on the whole prefix of their keys."
	default:
		remedy += fmt.Sprintf("run POLICY SET %s FENCE off SHAPE %s.", Quote(f.Prefix), Quote(shape))
	}
	// They may also be other records with a user and a random id, which nothing tells from sessions without a signature.
	return []Gap{{Prefix: f.Prefix, Problem: "seem to lie outside every session policy", Remedy: remedy, Outside: true}}
}
