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

// assessment compares one framework's detected sessions with the session policies in force, to decide what --apply
// changes. --apply adds the policies that are missing, and replaces only those that do not work.
type assessment struct {
	found   preset.Finding
	sampled transfer.Sampled
	rules   *session.Rules
	rule    *session.Rule  // the combined policies in force for these sessions; an empty rule if there are none
	tried   preset.Finding // the result of applying rule to the sampled sessions
	gaps    []preset.Gap
	known   prefixStats // what the cluster has indexed under the prefix of rule; set only by --apply
}

func newAssessment(f preset.Finding, sampled transfer.Sampled) *assessment {
	s := &assessment{found: f, sampled: sampled, rules: session.Compile(sampled.Policies)}
	s.rule, s.tried = f.InForce(s.rules)
	s.rule = cmp.Or(s.rule, &session.Rule{Prefix: f.Prefix, App: f.Prefix})
	s.gaps = f.Gaps(s.rules, "")
	return s
}

// works reports whether the policies in force (s.rule) identify users in the sampled sessions, and have no gap through
// which a revoke would miss a session.
func (s *assessment) works() bool { return s.tried.Users > 0 && len(s.gaps) == 0 }

// isOutnumbered reports whether the policies in force find users, but anonymous sessions so outnumber them that the
// sample has none, as after a crawler.
func (s *assessment) isOutnumbered() bool {
	return s.known.Sessions > 0 && s.found.Users+s.found.Unfit+s.tried.Users == 0 && s.tried.None > 0 && len(s.gaps) == 0
}

// isSet reports whether the rule in force has a policy of the given kind, such as "fence". A policy inherited from a
// shorter prefix counts only if the rule works, because otherwise a new USER policy will end that inheritance.
func (s *assessment) isSet(kind string) bool {
	return slices.ContainsFunc(s.sampled.Policies, func(p session.Policy) bool {
		inherited := s.works() && strings.HasPrefix(s.rule.Prefix, p.Prefix) && len(p.Prefix) >= len(s.rule.App)
		return p.Kind == kind && (p.Prefix == s.rule.Prefix || inherited)
	})
}

// guest returns the user id that the application seems to store for anonymous visitors, and that still needs a GUEST
// policy. It returns "" if there is none.
func (s *assessment) guest() string {
	f := s.found
	if s.works() {
		f = s.tried
	}
	if s.rule.Guest == "" && (preset.AreGuests(f.Guests, f.Users) || !s.works()) {
		return f.Guest
	}
	return ""
}

// objection returns why --apply must set no policy at all for these sessions, as a clause that follows "because", or
// "". db is the database that the operator has named, or negative.
func (s *assessment) objection(db int) string {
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

// doubt returns why --apply must not set the session policies, although it may set TOUCH, as a clause that follows
// "because", or "".
func (s *assessment) doubt() string {
	outer := s.rules.Match(s.found.Prefix)
	switch {
	case s.guest() != "" && s.sampled.Version < fsm.VersionGuests:
		return fmt.Sprintf("these sessions need GUEST, which comes with cluster version %d", fsm.VersionGuests)
	case (s.works() || s.isOutnumbered()) && s.rule.Fence != 0 && s.guest() == "":
		return ""
	case !s.works() && lacksVersion(s.found, s.sampled) != "":
		return "the cluster version is too low"
	case s.works() || s.found.Doubt != "":
		return s.found.Doubt
	case s.doubtAboutShape() != "":
		return s.doubtAboutShape()
	case s.rule.User != "" && s.known.hasFoundUsers() && len(s.gaps) > 0 && s.gaps[0].Outside:
		return "the policy in force has found users under ids of another SHAPE, whom the new one might miss"
	case s.rule.User != "" && s.known.hasFoundUsers():
		return "the policy in force has found users in another place, whom the preset might miss"
	case outer != nil && outer.App != s.found.Prefix && (outer.Limits() || outer.Cap != 0):
		return fmt.Sprintf("a preset of their own would exempt these sessions from the limits of the prefix %s", preset.Quote(outer.Prefix))
	}
	return ""
}

// doubtAboutShape returns a clause that follows "because" if the detected sessions lack the SHAPE of a rule without USER,
// and otherwise "". Such a rule is for sessions that Holdfast cannot read, so no sample shows that it is wrong.
func (s *assessment) doubtAboutShape() string {
	if s.rule.User != "" || s.rule.Shape.String() == "" || s.rule.Exempt || len(s.gaps) == 0 || !s.gaps[0].Outside {
		return ""
	}
	return "the policy in force has another SHAPE, whose sessions would lose their protection"
}

// change returns the Redis command that sets the session policies, or nil if none is needed. shown has the equivalent
// commands to print for the operator.
func (s *assessment) change() (command []string, shown [][]string) {
	// If the operator has already set a USER, SHAPE, GUEST, FENCE or MARK policy, a whole preset must not be applied,
	// since it would overwrite that choice.
	chosen := slices.ContainsFunc([]string{"user", "shape", "guest", "fence", "mark"}, s.isSet)
	switch f := s.found; {
	case s.isOutnumbered():
	case f.Doubt != "": // the sample is ambiguous, but the operator has settled it with a policy that works
		if s.mayNarrow() {
			command = []string{"POLICY", "SET", f.Prefix, "SHAPE", f.Shape}
		}
	case !chosen && f.Shape == "":
		return f.Commands()[0], f.Commands()
	case !chosen && s.sampled.Version >= fsm.VersionLastingTrials:
		command, _ = f.Command() // cannot fail: the path to the user id has matched sessions, so it is valid
		return command, f.Commands()
	default:
		command = s.amendment()
	}
	return command, [][]string{command}
}

// amendment returns a POLICY SET command with only those options of the framework's preset that the rule in force
// needs, or nil if it needs none.
func (s *assessment) amendment() []string {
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

// needs reports whether the rule in force has to get the preset's policy of the given kind and value.
func (s *assessment) needs(kind, value string) bool {
	switch p := s.found.Preset; {
	case kind == "fence":
		// Set FENCE if it is unset. Replace it only if its mode differs from the preset's and the policies in force do
		// not work, meaning that they find no users or miss sessions.
		return !s.isSet(kind) || !s.works() && s.rule.FenceAll != (p.Fence == preset.FenceAll)
	case kind == "mark":
		return !s.isSet(kind) || p.MarksLogins && s.rule.Marks == session.MarkLogout
	case kind == "shape" && s.works():
		return s.mayNarrow()
	}
	return !s.works() && (value != "" || s.isSet(kind))
}

// lacksShape reports whether the rule in force works, but lacks the detected SHAPE (the form of the session ids), and
// so also applies to other keys under its prefix.
func (s *assessment) lacksShape() bool {
	isChosen := s.rule.Shape.String() != "" && s.rule.Shape.String() != s.found.Preset.Shape
	return s.works() && !isChosen && s.found.Shape != "" && s.found.Recognized > 0 && s.rule.Prefix == s.found.Prefix
}

// mayNarrow reports whether the rule in force lacks the detected SHAPE (see lacksShape), and adding it is certain to
// exclude no session.
func (s *assessment) mayNarrow() bool {
	inherits := func(r *session.Rule) bool { return r != s.rule && r.App == s.rule.App }
	own := slices.DeleteFunc(slices.Clone(s.sampled.Samples), func(sample preset.Sample) bool { return s.rules.Match(sample.Key) != s.rule })
	hasMore := keysOf(preset.Try(s.rule, own)) > keysOf(s.tried) // the rule also covers sessions under a longer prefix
	return s.lacksShape() && !s.sampled.Partial && !hasMore && !slices.ContainsFunc(s.rules.All(), inherits)
}

func keysOf(f preset.Finding) int { return f.Users + f.None + f.Unreadable }
