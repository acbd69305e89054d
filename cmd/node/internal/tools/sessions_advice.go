package tools

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/transfer"
	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// report prints each framework found in the sample, with the commands that would protect its sessions. It changes
// nothing.
func (d *detectCommand) report(w io.Writer, sampled transfer.Sampled) error {
	findings, err := d.detect(w, sampled)
	for _, f := range findings {
		printFinding(w, f)
		if isExempt(w, f, sampled) {
			continue
		}
		if f.Users == 0 || hasNoPreset(f, sampled) && !newAssessment(f, sampled).works() {
			adviseByHand(w, f, sampled)
			continue
		}
		advise(w, f, sampled)
		adviseTouch(w, f, sampled)
	}
	d.reportPolicies(w, sampled, findings)
	return err
}

// hasNoPreset reports whether a preset for f would be refused, or could harm other keys.
func hasNoPreset(f preset.Finding, sampled transfer.Sampled) bool {
	return f.SeemsOtherData() || f.FitsNoShape() || lacksVersion(f, sampled) != ""
}

// isExempt reports whether the operator has deliberately left the sessions of f unprotected, with FENCE off. If so, it
// prints a note to w.
func isExempt(w io.Writer, f preset.Finding, sampled transfer.Sampled) bool {
	exempt := f.IsExempt(session.Compile(sampled.Policies))
	if exempt {
		fmt.Fprintln(w, "FENCE off leaves these sessions unprotected on purpose. To protect them, delete that policy first.")
	}
	return exempt
}

// advise prints the commands that would protect the sessions of f, a finding in which users were identified. If the
// policies in force already protect them equally well, it says so instead.
func advise(w io.Writer, f preset.Finding, sampled transfer.Sampled) {
	s := newAssessment(f, sampled)
	rule, tried := s.rule, s.tried
	if rule.User != "" {
		defer s.printCaveats(w)
		faults := s.shortcomings()
		switch {
		case len(faults) > 0:
			fmt.Fprintf(w, "The policy in force %s.\n", strings.Join(faults, ", and "))
		case tried.Guest != "" && rule.Guest == "":
			fmt.Fprintf(w, "The policy in force takes %s for a user. If it stands for guests, paste into redis-cli:\n\n    %s\n",
				tried.Guest, cliLine([]string{"POLICY", "SET", rule.Prefix, "GUEST", tried.Guest}))
			return
		case f.Unreadable > 0:
			fmt.Fprintln(w, "The policy in force fits the readable sessions, and no preset does better. SESSION EXPLAIN says why a key is unreadable.")
			return
		default:
			fmt.Fprintln(w, "The policy in force fits.")
			return
		}
	} else if sampled.Policies != nil {
		fmt.Fprintln(w, "No policy finds the users under this prefix.")
	}
	if hasNoPreset(f, sampled) {
		adviseByHand(w, f, sampled)
		return
	}
	if f.Doubt == "" && rule.User != "" && !s.works() {
		f.Doubt = "it replaces the policy in force, whose users may not be in the sample"
	}
	if doubt := cmp.Or(f.Doubt, s.doubtAboutShape()); doubt != "" {
		fmt.Fprintf(w, "Check the command first, because %s.\n", doubt)
	}
	fmt.Fprintf(w, "Paste into redis-cli:\n\n%s", presetLines(f, sampled))
}

// printCaveats prints the doubts about a working session policy that only the operator can resolve: an ambiguous path
// to the user id, or a missing SHAPE.
func (s *assessment) printCaveats(w io.Writer) {
	if s.works() && s.found.Choices != nil {
		fmt.Fprintf(w, "The session policy has USER %s. Check that unless you chose it yourself, because %s.\n", preset.Quote(s.rule.User), s.found.Doubt)
	}
	if s.lacksShape() && !s.mayNarrow() {
		fmt.Fprintf(w, "The session policy lacks a SHAPE, so other records under the prefix can lose writes. If all its session ids have this form, "+
			"and each longer prefix has its own preset, paste into redis-cli:\n\n    %s\n\n",
			cliLine([]string{"POLICY", "SET", s.rule.Prefix, "SHAPE", s.found.Shape}))
	}
}

// lacksVersion returns why the cluster would refuse the commands for f, as a clause, or "".
func lacksVersion(f preset.Finding, sampled transfer.Sampled) string {
	switch {
	case sampled.Version == 0: // a Redis server, whose sessions will move to a new cluster
	case strings.Contains(f.Guess, "@jwt") && sampled.Version < fsm.VersionJWT:
		return fmt.Sprintf("the user is in a token, which Holdfast reads from cluster version %d on", fsm.VersionJWT)
	case f.Guest != "" && sampled.Version < fsm.VersionGuests:
		return fmt.Sprintf("these sessions need GUEST, which comes with cluster version %d", fsm.VersionGuests)
	}
	return ""
}

// adviseByHand prints what the operator can do about detected sessions whose policies cannot be applied automatically.
func adviseByHand(w io.Writer, f preset.Finding, sampled transfer.Sampled) {
	if f.Shape+f.Preset.Shape == "" && !f.FitsNoShape() { // no sample is surely a session, so only the keys can suggest a SHAPE
		f.Shape = preset.ShapeOfIDs(f.Prefix, sampled.Samples)
	}
	switch {
	case lacksVersion(f, sampled) != "":
		fmt.Fprintf(w, "Finish the upgrade, and run this again: %s.\n", lacksVersion(f, sampled))
	case f.SeemsOtherData():
		fmt.Fprint(w, "The keys that name a user seem to be other data, so Holdfast cannot read the sessions here. ")
		sampled.Samples = f.WithoutUser()
		adviseUnread(w, preset.Finding{Prefix: f.Prefix}, sampled)
	case f.FitsNoShape():
		fmt.Fprint(w, "No SHAPE tells these session ids from other keys, so a preset could harm those. Use the framework's own ids, "+
			"or random ones of at least 16 characters, and run this again. If the prefix will never have other keys, "+
			"the preset works without a SHAPE: see docs/reference/sessions.md#presets.\n")
	case f.Shape+f.Preset.Shape == "":
		adviseUnread(w, f, sampled)
	case len(f.Choices) > 1:
		fmt.Fprintf(w, "Paste the right commands into redis-cli:\n\n%s", presetLines(f, sampled))
	case f.Users > 0:
		fmt.Fprintf(w, "If this is right, paste it into redis-cli:\n\n%s", presetLines(f, sampled))
	case f.Unfit > 0:
		f.Guess = "NAME.PROPERTY"
		fmt.Fprintf(w, "The session holds its user as an object. Name the property with the id:\n\n%s", presetLines(f, sampled))
	case f.None > 0:
		f.Guess = "NAME"
		fmt.Fprintf(w, "Log in and run this again. If somebody is logged in, replace NAME by the session's entry for the user:\n\n%s\n",
			presetLines(f, sampled))
		fmt.Fprint(w, "If no entry has the user's id, Holdfast cannot read these sessions. ")
		adviseUnread(w, f, sampled)
	default:
		fmt.Fprint(w, "The values may be encrypted, compressed or in another format. ")
		adviseUnread(w, f, sampled)
	}
}

// presetLines returns the commands that set the policies for f, formatted for pasting into redis-cli. If f has several
// candidate paths to the user id, it returns the commands for each.
func presetLines(f preset.Finding, sampled transfer.Sampled) string {
	if f.Choices == nil {
		return commandLines(f, sampled)
	}
	var choices []string
	for _, choice := range f.Choices {
		user := "the user " + preset.Quote(choice.User)
		if choice.User == "" {
			user = "a token or a record, by which nobody would revoke"
		}
		f.Guess = choice.Path
		choices = append(choices, fmt.Sprintf("  %s is in %s, and gives for example %s:\n%s",
			cmp.Or(choice.Path, f.Preset.User), plural.Of(choice.Sessions, "session"), user, commandLines(f, sampled)))
	}
	return strings.Join(choices, "\n")
}

func commandLines(f preset.Finding, sampled transfer.Sampled) (lines string) {
	commands := f.Commands()
	// A preset must get its SHAPE in the same command, or it would apply to all keys under the prefix meanwhile, and MARK
	// login would leave a fencing token in them.
	switch {
	case f.Shape == "": // the preset's own SHAPE fits
	case sampled.Version == 0 || sampled.Version >= fsm.Version7: // all nodes know the option SHAPE
		commands = [][]string{append(commands[0], "SHAPE", f.Shape)}
	case f.Preset.MarksLogins:
		commands = [][]string{newAssessment(f, transfer.Sampled{}).amendment()}
	}
	if kept := ownChoices(f, session.Compile(sampled.Policies).Of(f.Prefix)); kept != nil {
		commands = append(commands, append([]string{"POLICY", "SET", f.Prefix}, kept...))
	}
	for _, command := range commands {
		lines += "    " + cliLine(command) + "\n"
	}
	return lines
}

// ownChoices returns the options of the rule in force, which may be nil, that f's preset would replace by less safe ones.
func ownChoices(f preset.Finding, rule *session.Rule) (options []string) {
	if rule == nil {
		return nil
	}
	if rule.Marks == session.MarkLogin && !f.Preset.MarksLogins {
		options = append(options, "MARK", "login")
	}
	if fence := time.Duration(rule.Fence) * time.Millisecond; fence > 10*time.Minute {
		value := fmt.Sprintf("%.0fs", fence.Seconds())
		if f.Preset.Fence == preset.FenceAll {
			value += ",all"
		}
		options = append(options, "FENCE", value)
	}
	return options
}

// adviseTouch prints the optional TOUCH policy for f's sessions, with its drawback, if that policy would save writes.
// TOUCH ignores the SHAPE, so it prints no command for a prefix under which other keys are likely to appear.
func adviseTouch(w io.Writer, f preset.Finding, sampled transfer.Sampled) {
	touch, ok := sampled.ProposeTouch(f)
	switch {
	case !ok:
	case f.IsNamedForSessions():
		fmt.Fprintf(w, "\nOptional, so that extending a session rarely needs a write:\n\n    POLICY SET %s TOUCH %s\n\n%s\n",
			preset.Quote(f.Prefix), touch.Value, touch.Caveat)
	default:
		fmt.Fprintln(w, "\nIf this prefix will never have other keys, the touch policy can save writes: see docs/guide/sessions.md#save-writes.")
	}
}

// shortcomings lists the ways in which the session rule in force is worse than the detected framework's preset. Each
// item completes the sentence "The policy in force ...".
func (s *assessment) shortcomings() (faults []string) {
	rule, f := s.rule, s.found
	switch {
	case !s.works() && s.tried.Users < f.Users:
		faults = append(faults, fmt.Sprintf("finds %d of these %d users, with USER %s", s.tried.Users, f.Users, preset.Quote(rule.User)))
	case len(s.gaps) > 0:
		faults = append(faults, "does not fit: some sessions "+s.gaps[0].Problem)
	case s.mayNarrow():
		faults = append(faults, "lacks a SHAPE, so it takes other keys under the prefix for sessions")
	}
	switch {
	case rule.Fence == 0:
		faults = append(faults, "has no fence")
	case rule.Observes:
		faults = append(faults, "only observes late writes")
	case rule.Deletes:
		faults = append(faults, "deletes what a logout leaves in the session")
	case rule.Marks == session.NoMarks || f.Preset.MarksLogins && rule.Marks != session.MarkLogin:
		faults = append(faults, "lacks the preset's MARK, so its fence can take a new login for a late write")
	}
	return faults
}

// reportPolicies describes the session policies in force that match none of the findings, which is how a policy with a
// wrong prefix gets noticed. It also warns of each policy ANONYMOUS evict.
func (d *detectCommand) reportPolicies(w io.Writer, sampled transfer.Sampled, findings []preset.Finding) {
	for _, rule := range session.Compile(sampled.Policies).All() {
		advised := slices.ContainsFunc(findings, func(f preset.Finding) bool { return f.Prefix == rule.Prefix && f.Users > 0 })
		if advised || rule.User == "" || rule.App != rule.Prefix || !strings.HasPrefix(rule.Prefix, d.Prefix) {
			continue
		}
		fmt.Fprintf(w, "\nThe policy in force for the prefix %s ", preset.Quote(rule.Prefix))
		if f := preset.Try(rule, sampled.Samples); f.Users+f.None+f.Unreadable == 0 {
			fmt.Fprintln(w, "matches no sampled session.")
		} else {
			fmt.Fprintf(w, "finds %d with a user, %d without, %d unreadable.\n", f.Users, f.None, f.Unreadable)
		}
	}
	reportEvict(w, sampled, d.Prefix)
}
