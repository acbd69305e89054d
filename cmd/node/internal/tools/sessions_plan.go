package tools

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/cmd/node/transfer"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// protection is what --apply does about one finding.
type protection struct {
	prefix  string
	command []string     // nil if the session policies need no change
	touch   preset.Touch // the zero value if none is to be set
	doubt   string       // if not "", why nothing is changed, as the end of a sentence
}

// protect decides about a finding. It adds what is missing, and replaces only what does not work.
func protect(f preset.Finding, sampled transfer.Sampled, stats map[string]prefixStats) protection {
	rule, tried := f.InForce(session.Compile(sampled.Policies))
	rule = cmp.Or(rule, &session.Rule{Prefix: f.Prefix, App: f.Prefix})
	p := protection{prefix: rule.Prefix}
	works := tried.Users > 0 && tried.Users >= f.Users
	isSet := func(kind string) bool {
		return slices.ContainsFunc(sampled.Policies, func(set session.Policy) bool {
			inherited := works && strings.HasPrefix(rule.Prefix, set.Prefix) && len(set.Prefix) >= len(rule.App) // a new USER ends that
			return set.Kind == kind && (set.Prefix == rule.Prefix || inherited)
		})
	}
	switch {
	case rule.Observes:
		p.doubt = "a trial is running, which drops no late write. The preset without OBSERVE ends it"
	case rule.Fence == 0 && isSet("fence"):
		p.doubt = "the policy in force has FENCE off, so a slow request can undo a logout"
	case f.Doubt != "" && (!works || rule.Fence == 0 || hasUndeclaredGuests(rule, tried)):
		p.doubt = f.Doubt
	case f.Doubt != "": // the operator has decided
	case !works && rule.User != "" && stats[rule.Prefix].hasFoundUsers():
		p.doubt = "the policy in force has found users in another place, whom the preset might miss"
	case f.Shape == "" && !slices.ContainsFunc([]string{"user", "shape", "guest", "fence", "mark"}, isSet):
		p.command = presetWords(f)
	default:
		p.command = amendment(f, rule, tried, isSet)
	}
	if p.doubt == "" && (f.Doubt == "" || f.Recognized > 0) && rule.Prefix == f.Prefix {
		p.touch, _ = sampled.ProposeTouch(f)
	}
	return p
}

// amendment returns the POLICY SET that makes a rule as good as the preset of a finding, or nil. Unlike POLICY PRESET, it keeps
// the operator's choices.
func amendment(f preset.Finding, rule *session.Rule, tried preset.Finding, isSet func(kind string) bool) []string {
	f.Preset.Shape = cmp.Or(f.Shape, f.Preset.Shape)
	policies, err := f.Preset.MarkedPolicies(f.Guess)
	if err != nil {
		panic(fmt.Sprint("tools: a finding without doubt has no path: ", err))
	}
	replaces := tried.Users < f.Users
	if replaces {
		tried = f
	}
	var options []string
	for pair := range slices.Chunk(policies, 2) {
		kind, value := pair[0], pair[1]
		needed := replaces && (value != "" || isSet(kind))
		switch kind {
		case "fence":
			needed = !isSet(kind) || replaces && rule.FenceAll != (f.Preset.Fence == preset.FenceAll) // that mode must suit the framework
		case "mark":
			needed = !isSet(kind) || f.Preset.MarksLogins && rule.Marks == session.MarkLogout
		}
		if needed {
			options = append(options, strings.ToUpper(kind), value)
		}
	}
	if hasUndeclaredGuests(rule, tried) {
		options = append(options, "GUEST", tried.Guest)
	}
	if options == nil {
		return nil
	}
	return append([]string{"POLICY", "SET", rule.Prefix}, options...)
}

func hasUndeclaredGuests(rule *session.Rule, tried preset.Finding) bool {
	return rule.Guest == "" && preset.AreGuests(tried.Guests, tried.Users)
}
