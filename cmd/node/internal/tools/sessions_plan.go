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

// situation is a finding beside the policies in force. --apply adds what is missing, and replaces only what does not work.
type situation struct {
	found   preset.Finding
	sampled transfer.Sampled
	rules   *session.Rules
	rule    *session.Rule  // that is meant for the sessions; an empty one if there is none
	tried   preset.Finding // what that rule finds in them
	gaps    []preset.Gap
}

func newSituation(f preset.Finding, sampled transfer.Sampled) *situation {
	s := &situation{found: f, sampled: sampled, rules: session.Compile(sampled.Policies)}
	s.rule, s.tried = f.InForce(s.rules)
	s.rule = cmp.Or(s.rule, &session.Rule{Prefix: f.Prefix, App: f.Prefix})
	s.gaps = f.Gaps(s.rules, "")
	return s
}

// works reports whether the rule finds users, and misses none.
func (s *situation) works() bool { return s.tried.Users > 0 && len(s.gaps) == 0 }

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
	if s.rule.Guest == "" && (preset.AreGuests(f.Guests, f.Users) || !s.works()) {
		return f.Guest
	}
	return ""
}

// objection says why no policy may be set, as the end of a sentence, or returns "". db is the database that the operator has named.
func (s *situation) objection(db int) string {
	switch {
	case db >= 0 && len(s.found.Databases()) > 1 && !s.works():
		return fmt.Sprintf("a policy applies in every database, and keys of this form also lie outside database %d", db)
	case s.rule.Observes:
		return "a trial is running, which drops no late write. The preset without OBSERVE ends it"
	case s.rule.Fence == 0 && s.isSet("fence"):
		return "the policy in force has FENCE off, so a slow request can undo a logout"
	}
	return ""
}

// doubt is objection for the session policies alone.
func (s *situation) doubt(stats prefixStats) string {
	outer := s.rules.Match(s.found.Prefix)
	switch {
	case s.guest() != "" && s.sampled.Version < fsm.VersionGuests:
		return fmt.Sprintf("these sessions need GUEST, which comes with cluster version %d", fsm.VersionGuests)
	case s.works() && s.rule.Fence != 0 && s.guest() == "":
		return ""
	case s.works() || s.found.Doubt != "":
		return s.found.Doubt
	case s.rule.User != "" && stats.hasFoundUsers() && len(s.gaps) > 0 && s.gaps[0].Outside:
		return "the policy in force has found users under ids of another SHAPE, whom the new one might miss"
	case s.rule.User != "" && stats.hasFoundUsers():
		return "the policy in force has found users in another place, whom the preset might miss"
	case outer != nil && outer.App != s.found.Prefix && (outer.Limits() || outer.Cap != 0):
		return fmt.Sprintf("a preset of their own would exempt these sessions from the limits of the prefix %s", preset.Quote(outer.Prefix))
	}
	return ""
}

// change returns the command that sets the session policies, or nil, and the commands that describe it to the operator.
func (s *situation) change() (command []string, shown [][]string) {
	chosen := slices.ContainsFunc([]string{"user", "shape", "guest", "fence", "mark"}, s.isSet) // a preset would replace that
	switch f := s.found; {
	case f.Doubt != "": // the operator has decided, by a policy that works
		if s.mayNarrow() {
			command = []string{"POLICY", "SET", f.Prefix, "SHAPE", f.Shape}
		}
	case !chosen && f.Shape == "":
		return f.Commands()[0], f.Commands()
	case !chosen && s.sampled.Version >= fsm.VersionLastingTrials:
		command, _ = f.Command() // the path has found users, so it is valid
		return command, f.Commands()
	default:
		command = s.amendment()
	}
	return command, [][]string{command}
}

// amendment returns a POLICY SET of the preset's options that the rule needs, or nil.
func (s *situation) amendment() []string {
	p := s.found.Preset
	p.Shape = cmp.Or(s.found.Shape, p.Shape)
	policies, err := p.MarkedPolicies(s.found.Guess)
	if err != nil {
		panic(fmt.Sprint("tools: a finding has no path: ", err))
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
	return append([]string{"POLICY", "SET", s.rule.Prefix}, options...)
}

// needs reports whether the rule has to get an option of the preset.
func (s *situation) needs(kind, value string) bool {
	switch p := s.found.Preset; {
	case kind == "fence":
		return !s.isSet(kind) || !s.works() && s.rule.FenceAll != (p.Fence == preset.FenceAll) // that mode must suit the framework
	case kind == "mark":
		return !s.isSet(kind) || p.MarksLogins && s.rule.Marks == session.MarkLogout
	case kind == "shape" && s.works():
		return s.mayNarrow()
	}
	return !s.works() && (value != "" || s.isSet(kind))
}

// lacksShape reports whether the rule works, but would also apply to other keys than the SHAPE of the finding does.
func (s *situation) lacksShape() bool {
	isChosen := s.rule.Shape.String() != "" && s.rule.Shape.String() != s.found.Preset.Shape
	return s.works() && !isChosen && s.found.Shape != "" && s.found.Recognized > 0 && s.rule.Prefix == s.found.Prefix
}

// mayNarrow reports whether the rule lacks that SHAPE, and is sure to lose no session by it.
func (s *situation) mayNarrow() bool {
	inherits := func(r *session.Rule) bool { return r != s.rule && r.App == s.rule.App }
	own := slices.DeleteFunc(slices.Clone(s.sampled.Samples), func(sample preset.Sample) bool { return s.rules.Match(sample.Key) != s.rule })
	hasMore := keysOf(preset.Try(s.rule, own)) > keysOf(s.tried) // it also has the sessions of a longer prefix
	return s.lacksShape() && !s.sampled.Partial && !hasMore && !slices.ContainsFunc(s.rules.All(), inherits)
}

func keysOf(f preset.Finding) int { return f.Users + f.None + f.Unreadable }
