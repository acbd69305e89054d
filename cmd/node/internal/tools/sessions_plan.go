package tools

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/cmd/node/transfer"
	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// protection is what --apply does about one finding.
type protection struct {
	prefix   string
	commands [][]string   // nil if the session policies need no change
	touch    preset.Touch // the zero value if none is to be set
	doubt    string       // if not "", why nothing is changed, as the end of a sentence
}

// situation is a finding beside the policies in force.
type situation struct {
	found   preset.Finding
	sampled transfer.Sampled
	rules   *session.Rules
	rule    *session.Rule  // that is meant for the sessions; an empty one if there is none
	tried   preset.Finding // what that rule finds in them
}

// protect decides about a finding. It adds what is missing, and replaces only what does not work.
func protect(f preset.Finding, sampled transfer.Sampled, stats map[string]prefixStats) protection {
	s := situation{found: f, sampled: sampled, rules: session.Compile(sampled.Policies)}
	s.rule, s.tried = f.InForce(s.rules)
	s.rule = cmp.Or(s.rule, &session.Rule{Prefix: f.Prefix, App: f.Prefix})
	p := protection{prefix: s.rule.Prefix, doubt: s.doubt(stats[s.rule.Prefix])}
	if p.doubt != "" {
		return p
	}
	if f.Doubt == "" { // otherwise the operator has decided, by a policy that works
		p.commands = s.commands()
	}
	if (f.Doubt == "" || f.Recognized > 0) && s.rule.Prefix == f.Prefix {
		p.touch, _ = sampled.ProposeTouch(f)
	}
	return p
}

func (s *situation) works() bool { return s.tried.Users > 0 && s.tried.Users >= s.found.Users }

// isSet reports whether the rule has a kind of policy. An inherited one counts only if the rule works, because a new USER ends that.
func (s *situation) isSet(kind string) bool {
	return slices.ContainsFunc(s.sampled.Policies, func(p session.Policy) bool {
		inherited := s.works() && strings.HasPrefix(s.rule.Prefix, p.Prefix) && len(p.Prefix) >= len(s.rule.App)
		return p.Kind == kind && (p.Prefix == s.rule.Prefix || inherited)
	})
}

// guest returns the id that needs the policy GUEST, or "".
func (s *situation) guest() string {
	f := s.found
	if s.works() {
		f = s.tried
	}
	if s.rule.Guest == "" && preset.AreGuests(f.Guests, f.Users) {
		return f.Guest
	}
	return ""
}

func (s *situation) doubt(stats prefixStats) string {
	outer := s.rules.Match(s.found.Prefix)
	switch {
	case s.rule.Observes:
		return "a trial is running, which drops no late write. The preset without OBSERVE ends it"
	case s.rule.Fence == 0 && s.isSet("fence"):
		return "the policy in force has FENCE off, so a slow request can undo a logout"
	case s.guest() != "" && s.sampled.Version < fsm.VersionGuests:
		return fmt.Sprintf("these sessions need GUEST, which comes with cluster version %d", fsm.VersionGuests)
	case s.works() && s.rule.Fence != 0 && s.guest() == "":
		return ""
	case s.works() || s.found.Doubt != "":
		return s.found.Doubt
	case s.rule.User != "" && stats.hasFoundUsers():
		return "the policy in force has found users in another place, whom the preset might miss"
	case outer != nil && outer.App != s.found.Prefix && (outer.Limits() || outer.Cap != 0):
		return fmt.Sprintf("a preset of their own would exempt these sessions from the limits of the prefix %s", preset.Quote(outer.Prefix))
	}
	return ""
}

// commands returns the preset, or a POLICY SET where the preset would replace an operator's choice, or mark other keys before the
// SHAPE follows.
func (s *situation) commands() [][]string {
	chosen := slices.ContainsFunc([]string{"user", "shape", "guest", "fence", "mark"}, s.isSet)
	if !chosen && (s.found.Shape == "" || !s.found.Preset.MarksLogins) {
		return presetCommands(s.found)
	}
	p := s.found.Preset
	p.Shape = cmp.Or(s.found.Shape, p.Shape)
	policies, err := p.MarkedPolicies(s.found.Guess)
	if err != nil {
		panic(fmt.Sprint("tools: a finding without doubt has no path: ", err))
	}
	var options []string
	for pair := range slices.Chunk(policies, 2) {
		if s.needs(pair[0], pair[1]) {
			options = append(options, strings.ToUpper(pair[0]), pair[1])
		}
	}
	if guest := s.guest(); guest != "" {
		options = append(options, "GUEST", guest)
	}
	if options == nil {
		return nil
	}
	return [][]string{append([]string{"POLICY", "SET", s.rule.Prefix}, options...)}
}

// needs reports whether the rule has to get an option of the preset.
func (s *situation) needs(kind, value string) bool {
	switch p := s.found.Preset; {
	case kind == "fence":
		return !s.isSet(kind) || !s.works() && s.rule.FenceAll != (p.Fence == preset.FenceAll) // that mode must suit the framework
	case kind == "mark":
		return !s.isSet(kind) || p.MarksLogins && s.rule.Marks == session.MarkLogout
	case kind == "shape" && s.works():
		return s.takesOtherKeys()
	}
	return !s.works() && (value != "" || s.isSet(kind))
}

// takesOtherKeys reports whether the SHAPE of the finding would relieve the rule of keys that are no sessions, and of no others.
func (s *situation) takesOtherKeys() bool {
	keys := func(f preset.Finding) int { return f.Users + f.None + f.Unreadable }
	inherits := func(r *session.Rule) bool { return r != s.rule && r.App == s.rule.App }
	hasMore := keys(preset.Try(s.rule, s.sampled.Samples)) > keys(s.tried) // it also has the sessions of a longer prefix
	if s.found.Shape == "" || s.rule.Prefix != s.found.Prefix || hasMore || slices.ContainsFunc(s.rules.All(), inherits) {
		return false
	}
	return keys(s.tried) > keys(s.found)
}
