package tools

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"holdfast/cmd/node/transfer"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// advise prints the command for a finding with users, unless the policies in force do as well.
func advise(w io.Writer, f preset.Finding, sampled transfer.Sampled) {
	inForce := session.Compile(sampled.Policies).Of(f.Prefix)
	if inForce != nil && inForce.User != "" {
		faults := shortcomings(inForce, f, sampled.Samples)
		if len(faults) == 0 && f.Unreadable > 0 {
			fmt.Fprintln(w, "The policy in force fits the readable sessions, and no preset does better. SESSION EXPLAIN says why a key is unreadable.")
			return
		}
		if len(faults) == 0 {
			fmt.Fprintln(w, "The policy in force fits.")
			return
		}
		fmt.Fprintf(w, "The policy in force %s.\n", strings.Join(faults, ", and "))
	} else if sampled.Policies != nil {
		fmt.Fprintln(w, "No policy finds the users under this prefix.")
	}
	fmt.Fprintf(w, "Paste into redis-cli:\n\n    %s\n", presetCommand(f))
}

// adviseTouch prints the policy TOUCH as a choice, with what it gives up.
func adviseTouch(w io.Writer, f preset.Finding, sampled transfer.Sampled) {
	touch, ok := sampled.ProposeTouch(f)
	if ok {
		fmt.Fprintf(w, "\nOptional, so that extending a session rarely needs a write:\n\n    POLICY SET %s TOUCH %s\n\n%s\n",
			cliWord(f.Prefix), touch.Value, touch.Caveat)
	}
}

// shortcomings says in what a rule is worse than the preset of a finding.
func shortcomings(rule *session.Rule, f preset.Finding, samples []preset.Sample) (faults []string) {
	if users := preset.Try(rule, samples).Users; users < f.Users {
		faults = append(faults, fmt.Sprintf("finds %d of these %d users, with USER %s", users, f.Users, cliWord(rule.User)))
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

// reportPolicies describes the policies in force that no finding is about. A wrong prefix shows here.
func (d *detectCommand) reportPolicies(w io.Writer, sampled transfer.Sampled, findings []preset.Finding) {
	for _, rule := range session.Compile(sampled.Policies).All() {
		advised := slices.ContainsFunc(findings, func(f preset.Finding) bool { return f.Prefix == rule.Prefix && f.Users > 0 })
		if advised || rule.User == "" || rule.App != rule.Prefix || !strings.HasPrefix(rule.Prefix, d.Prefix) {
			continue
		}
		fmt.Fprintf(w, "\nThe policy in force for the prefix %s ", cliWord(rule.Prefix))
		if f := preset.Try(rule, sampled.Samples); f.Users+f.None+f.Unreadable == 0 {
			fmt.Fprintln(w, "matches no sampled session.")
		} else {
			fmt.Fprintf(w, "finds %d with a user, %d without, %d unreadable.\n", f.Users, f.None, f.Unreadable)
		}
	}
}
