// Package detect finds web sessions in a sample of keys, and plans the policies that protect them. One flow serves
// holdfast sessions detect, its --apply, the status, a revoke's warning and the console:
//
//  1. [Survey] gathers facts: under which prefixes sessions lie, which framework wrote them, and what entries they have.
//  2. [Evidence.Decide] compares the facts with the policies in force, and returns a [Plan] of commands and typed issues.
//     It runs every check, both on the policies in force and on those that it proposes.
//  3. The table in issues.go gives each [Issue] its text and its fix, and says which commands it blocks.
//
// A plan chooses the path to the user by itself only on firm evidence. Otherwise an issue asks the operator for the id
// of a login, and the path that holds that value is the answer.
//
// Everything here is a function of its arguments, and no log entry's outcome depends on it. A preset is expanded before
// it enters the log, so the table in frameworks.go may change without a cluster version.
package detect

import (
	"cmp"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// Store is what a plan needs to know of the sampled store, besides its keys.
type Store struct {
	Version  int              // the cluster version; 0 for a Redis server, whose sessions will move to a new cluster
	Rules    *session.Rules   // the session policies in force
	Policies []session.Policy // the policies in force of all kinds
	Hidden   bool             // the store does not show its policies, or has none because it is a Redis server
	HadUser  map[string]bool  // by a rule's prefix, whether it has ever found a user

	// From cluster version 9 on, by a rule's prefix:
	Habits    map[string]session.Habits
	SetByHand map[string][]string // the kinds of policy that the operator has set

	Partial bool // the sample lacks some keys
	DB      *int // if not nil, only applications with a session in this database are planned for
}

// Plan says what would protect the sessions in a sample, and what stands in the way.
type Plan struct {
	Applications []Application // those with the most users first
	Issues       []Issue       // those that concern no single application
}

// Application is the plan for the sessions under one prefix.
type Application struct {
	Name   string // of the framework, or "unknown"
	Preset Preset
	Prefix string // cut short if it may contain part of a session id
	Rule   string // the prefix whose policies Command changes: Prefix, or a shorter one whose policies work here
	Path   string // the path to the user, as POLICY PRESET takes it; "" for the preset's own, or if there is none
	Shape  string // the SHAPE of the ids; "" for the preset's own, or if there is none
	Counts        // what the planned policies find

	Sessions, Others []Sample // the sampled keys under the prefix
	Signed           int      // how many of the sessions have the framework's signature

	Issues  []Issue
	Command Command  // changes the policies in force; nil if those fit
	Kinds   []string // the kinds of policy that Command changes, and that the operator has not set
}

// Blocks reports whether an issue keeps the Command from being run unasked.
func (a Application) Blocks() bool {
	return slices.ContainsFunc(a.Issues, func(i Issue) bool { return i.Blocks })
}

// Has reports whether the plan has an issue that it does not solve itself.
func (a Application) Has(codes ...*Code) bool {
	return slices.ContainsFunc(a.Issues, func(i Issue) bool { return !i.Solved && slices.Contains(codes, i.Code) })
}

// Fits reports whether the session policies in force protect the sessions, so that the plan leaves them alone.
func (a Application) Fits() bool {
	isUnfit := func(i Issue) bool { return i.Fails() || i.Code == SlowRequest && !i.Accepted }
	return a.Command == nil && !a.Has(Exempt) && !slices.ContainsFunc(a.Issues, isUnfit)
}

// Doubt joins the problems that block the session policies, or is "".
func (a Application) Doubt() string {
	var problems []string
	for _, i := range filter(a.Issues, func(i Issue) bool { return i.Blocks && !i.InForce }) {
		problems = append(problems, i.Problem())
	}
	return strings.Join(problems, ", and ")
}

// decision has the state of planning for one application.
type decision struct {
	*application
	evidence *Evidence
	store    *Store
	scanner  scan.Scanner
	Walker

	inForce *session.Rule // the rule that is meant for the sessions; an empty one if there is none
	planned *session.Rule // how the sessions are to be read; its User is "" if that is not known
	keeps   bool          // planned has the path of inForce, perhaps among other alternatives
	ids     column        // the users that planned finds
	named   []string      // the named ids among them
	counts  Counts
	issues  []Issue
	command Command
	kinds   []string
}

// Decide returns the plan for the surveyed sessions in a store.
func (e Evidence) Decide(store Store) (plan Plan) {
	var found []string
	for _, a := range e.applications {
		if store.DB == nil || slices.ContainsFunc(a.sessions, func(s Sample) bool { return s.DB == *store.DB }) {
			d := decision{application: a, evidence: &e, store: &store}
			d.decide()
			plan.Applications = append(plan.Applications, d.result())
			found = append(found, d.named...)
		}
	}
	slices.SortStableFunc(plan.Applications, func(a, b Application) int { return b.Users - a.Users })
	plan.Issues = e.checkStore(&store, plan.Applications, found)
	return plan
}

func (d *decision) decide() {
	d.inForce = cmp.Or(InForce(d.store.Rules, d.prefix, d.sessions), &session.Rule{Prefix: d.prefix, App: d.prefix})
	gaps := d.gaps(d.store.Rules.Match)
	d.choosePath(gaps)
	d.chooseShape()
	d.counts = Count(d.planned, slices.Concat(d.sessions, d.others))
	if d.planned.User == "" {
		d.counts = Count(d.probe(d.prefix, ""), d.sessions)
	}
	if IsExempt(d.store.Rules, d.sessions) {
		d.issues = []Issue{{Code: Exempt}}
		return
	}
	d.checkPrefix()
	d.checkPolicies()
	if d.planned.User == "" {
		d.checkNoUser()
	} else {
		d.checkValues()
		d.planSessions()
	}
	d.reportGaps(gaps)
	d.checkEviction()
}

// InForce returns the rule with a prefix, or else a shorter one's that finds users in its sessions, or nil.
func InForce(rules *session.Rules, prefix string, sessions []Sample) *session.Rule {
	for _, rule := range slices.Backward(rules.All()) {
		if rule.Prefix == prefix || strings.HasPrefix(prefix, rule.Prefix) && Count(rule, sessions).Users > 0 {
			return rule
		}
	}
	return nil
}

// IsExempt reports whether the operator leaves all of some sessions unprotected on purpose: see session.Rule.Exempt.
func IsExempt(rules *session.Rules, sessions []Sample) bool {
	return !slices.ContainsFunc(sessions, func(s Sample) bool { return rules.Match(s.Key) == nil || !rules.Match(s.Key).Exempt })
}

// reportGaps reports the gaps in force, and those that would remain after the plan.
func (d *decision) reportGaps(inForce []Issue) {
	remaining := inForce
	if d.planned.User != "" && d.planned.Source != d.inForce.Source && !d.has(NoShape) {
		remaining = d.gaps(func(key string) *session.Rule {
			if rule := d.store.Rules.Match(key); !covers(d.planned, key) || rule != nil && len(rule.App) > len(d.planned.Prefix) {
				return rule
			}
			return d.planned
		})
	}
	for _, gap := range inForce {
		gap.InForce, gap.Solved = true, !slices.ContainsFunc(remaining, gap.is)
		d.report(gap)
	}
	d.issues = append(d.issues, filter(remaining, func(gap Issue) bool { return !slices.ContainsFunc(inForce, gap.is) })...)
}

func (d *decision) report(i Issue)          { d.issues = append(d.issues, i) }
func (d *decision) has(codes ...*Code) bool { return Application{Issues: d.issues}.Has(codes...) }

func (d *decision) reportIf(holds bool, code *Code) {
	if holds {
		d.report(Issue{Code: code})
	}
}

// result completes the issues, and withdraws a command that nobody should run.
func (d *decision) result() Application {
	a := Application{Name: cmp.Or(d.Name, "unknown"), Preset: d.Preset, Prefix: d.prefix, Rule: d.planned.Prefix, Path: d.presetPath(), Shape: d.planned.Shape.String(),
		Counts: d.counts, Sessions: d.sessions, Others: d.others, Signed: d.signed}
	if d.planned.IsGuest([]byte(a.Guest)) {
		a.Users, a.None = a.Users-a.Guests, a.None+a.Guests
	}
	if a.Shape == d.Shape {
		a.Shape = ""
	}
	if d.has(UnclearPrefix) {
		a.Prefix = d.prefix[:strings.Index(d.prefix[:min(len(d.prefix), minIDLength)], ":")+1]
	}
	for _, i := range d.issues {
		i.Prefix, i.Accepted = a.Prefix, d.isAccepted(i)
		i.Blocks = d.isBlockedBy(i)
		if i.effect == withdraws && i.Blocks {
			d.command = nil
		}
		if isAnswered := i.isAnswered && !i.Blocks && i.effect != misses && strings.Contains(i.remedy, "{ask}"); !isAnswered || len(d.named) == 0 {
			a.Issues = append(a.Issues, d.withCommands(i))
		}
	}
	a.Command, a.Kinds = d.command, d.kinds
	return a
}

func (d *decision) isBlockedBy(i Issue) bool {
	isSettled := i.Accepted || i.Solved || i.isAnswered && len(d.named) > 0 || i.effect == doubts && d.planned.User == d.inForce.User
	return i.effect >= misses && !isSettled
}

// withCommands adds how the operator can accept an issue. A command for an unclear prefix could concern other applications.
func (d *decision) withCommands(i Issue) Issue {
	if d.has(UnclearPrefix) {
		i.Accept, i.Fix = nil, nil
		return i
	}
	if quoted := Quote(d.prefix); !strings.ContainsAny(quoted, `'\`) {
		i.scope = " --prefix " + strings.ReplaceAll(quoted, `"`, "'")
	}
	if mayAccept(i) && (i.Blocks || i.InForce || i.effect == weakens) && !d.store.Hidden && d.store.runs(versionEnvelopes) {
		names := strings.TrimPrefix(d.store.valueAt(d.prefix, "accept")+","+cmp.Or(i.label, i.Name), ",")
		i.Accept = Command{"POLICY", "SET", d.prefix, "ACCEPT", names}
	}
	return i
}

// mayAccept reports whether the policy ACCEPT applies to an issue. Sessions outside all policies are accepted by FENCE off.
func mayAccept(i Issue) bool {
	return i.effect == doubts || i.effect == weakens || i.effect == misses && i.Code != Outside
}

// isAccepted reports whether the policy ACCEPT names an issue. So does an alternative of USER that ends in .ignore.NAME.
func (d *decision) isAccepted(i Issue) bool {
	name := cmp.Or(i.label, i.Name)
	isIgnored := strings.Contains(d.inForce.User+"|", ".ignore."+name+"|")
	return mayAccept(i) && (isIgnored || strings.Contains(","+d.store.valueAt(d.prefix, "accept")+",", ","+name+","))
}
