package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/internal/timetext"
)

// ACLReview compares a node's ACL file with the cluster's users, and names the users whose rules are unsafe. Each list
// is sorted, and has the quoted names of the first few users, followed by a count of any others.
type ACLReview struct {
	FileError     string   // why the file cannot be loaded; "" if it can, or if the node has none
	FileMissing   bool     // the node has acl-file, but nothing exists at that path
	Differ        []string // the file's users that the cluster lacks, or has with other rules or passwords
	OnlyInCluster []string // the users that loading the file would delete or reset
	OpensDefault  bool     // loading the file would take away the password of the user default

	Unconfined []string // applications with the rules that holdfast init wrote before cluster version 7
	Flushers   []string // applications that may run FLUSHDB in every database
}

// UnsafePolicy is a session policy that an earlier release has set or advised, and that can harm users.
type UnsafePolicy struct {
	Problem, Remedy string
	AwaitsVersion   bool // the remedy needs a higher cluster version
}

// InheritedPolicy is a policy that holdfast sessions detect --apply of an earlier release may have set unasked. Argument is
// its prefix, as an argument for redis-cli.
type InheritedPolicy struct{ Argument, Kind, Value string }

const (
	recipeTime      = time.Hour // how long after the last use of an outdated recipe the warning about it lasts
	maxUnsafeShown  = 8
	seeAfterUpgrade = " See docs/operate/upgrade.md#what-is-left-to-do."
)

// leftovers returns the steps that an upgrade does not take by itself, because they change the operator's files, users or
// policies. A step is a warning once it can be taken.
func (f *Facts) leftovers() []Finding {
	return slices.Concat(f.recipeSteps(), f.aclFileSteps(), f.ruleSteps(), f.policySteps(), f.inheritedSteps())
}

func (f *Facts) recipeSteps() []Finding {
	last := f.Sessions.LastOldPHPHandler
	if !last.After(f.Now.Add(-recipeTime)) {
		return nil
	}
	return []Finding{{Level: Warning, Cause: OutdatedRecipe,
		Summary: "An application has used PHP's SessionHandler.php of release 0.5.0, last at " + timetext.Minute(last) +
			". It logs out a user whose browser sends a request during the login.",
		Remedy: "Replace that file, and the lines that set it up. The warning ends an hour later. See docs/operate/upgrade-older.md#update-your-recipes."}}
}

// aclFileSteps has one step for all nodes whose files differ from the cluster's users in the same way.
func (f *Facts) aclFileSteps() (steps []Finding) {
	var nodes [][]string
	for _, m := range f.Members {
		step := m.ACL.fileStep()
		i := slices.Index(steps, step)
		switch {
		case step.Summary == "":
		case i < 0:
			steps, nodes = append(steps, step), append(nodes, []string{m.ID})
		default:
			nodes[i] = append(nodes[i], m.ID)
		}
	}
	for i := range steps {
		steps[i].Summary = "The ACL file of " + strings.Join(slices.Sorted(slices.Values(nodes[i])), ", ") + " " + steps[i].Summary
	}
	return steps
}

// fileStep returns the step for a node's ACL file, whose Summary is the predicate of a sentence, or "" if the file is in
// force. Users that only the cluster has are no warning, because tools that issue credentials create such users.
func (a ACLReview) fileStep() Finding {
	step := Finding{Level: Warning, Cause: ACLFileDiffers}
	load := "If the file is right, run ACL LOAD at that node"
	if a.OpensDefault {
		load = "If the file is right, give the user default a password in it, and run ACL LOAD at that node"
	}
	if len(a.OnlyInCluster) > 0 {
		load += ", which deletes or resets " + strings.Join(a.OnlyInCluster, ", ")
	}
	step.Remedy = load + ". If the cluster is right, as after a user or password was revoked only there, correct the file instead, " +
		"because an ACL LOAD would apply it."
	switch {
	case a.FileError != "":
		step.Summary = "cannot be loaded: " + a.FileError + "."
		step.Remedy = "Correct the file, and run ACL LOAD at that node. The cluster keeps its users meanwhile."
	case a.FileMissing:
		step.Level, step.Summary = OK, "is missing."
		step.Remedy = "Correct the setting acl-file, or write the cluster's users to that file with ACL SAVE."
	case len(a.Differ) > 0:
		step.Summary = "is not in force: it differs from the cluster for " + strings.Join(a.Differ, ", ") + "."
	case len(a.OnlyInCluster) > 0:
		step.Level, step.Summary = OK, "is not in force: it lacks "+strings.Join(a.OnlyInCluster, ", ")+"."
	}
	return step
}

func (f *Facts) ruleSteps() (steps []Finding) {
	const safeRulesVersion = 7 // the first cluster version with confinement and db=
	awaitsVersion, first := f.Versions.Current < safeRulesVersion, ""
	if awaitsVersion {
		first = "Finish the upgrade first. "
	}
	self, _ := f.Member(f.Self)
	add := func(users []string, problem, remedy string) {
		if len(users) > 0 {
			summary := fmt.Sprintf(problem, strings.Join(users, ", "))
			steps = append(steps, Finding{Level: levelOf(awaitsVersion), Cause: UnsafeRule, Summary: summary, Remedy: first + remedy})
		}
	}
	add(self.ACL.Unconfined, "These applications can learn the others' session ids through CLIENT TRACKING: %s.",
		"Name each again in holdfast init --application, install the nodes' folders, and run ACL LOAD. "+
			"Without init, give each the selector (+scan|confined)."+seeAfterUpgrade)
	add(self.ACL.Flushers, "These ACL users may run FLUSHDB in every database, which can log everybody out: %s.",
		"In the ACL file, replace +flushdb with (+flushdb db=1), or whichever database the cache has, and run ACL LOAD."+seeAfterUpgrade)
	return steps
}

func (f *Facts) policySteps() (steps []Finding) {
	unsafe := f.Sessions.Unsafe
	for i, p := range unsafe[:min(len(unsafe), maxUnsafeShown)] {
		if i == maxUnsafeShown-1 && len(unsafe) > maxUnsafeShown {
			p.Remedy += fmt.Sprintf(" holdfast sessions detect lists %d more.", len(unsafe)-maxUnsafeShown)
		}
		steps = append(steps, Finding{Level: levelOf(p.AwaitsVersion), Cause: PolicyUnsafe, Summary: p.Problem, Remedy: p.Remedy})
	}
	return steps
}

// inheritedSteps has one step for each kind of inherited policy. They are no warnings, because a site may depend on them.
func (f *Facts) inheritedSteps() (steps []Finding) {
	for _, kind := range []struct{ name, price string }{
		{"ANONYMOUS", "When memory is full, ANONYMOUS unread deletes sessions without a user that were never read, such as a new visitor's cart."},
		{"TOUCH", "TOUCH lets sessions end later than the application has asked."},
	} {
		var names, removals []string
		for _, p := range f.Sessions.Inherited {
			if p.Kind == kind.name {
				names = append(names, fmt.Sprintf("%s %s on %s", p.Kind, p.Value, p.Argument))
				removals = append(removals, fmt.Sprintf("POLICY DEL %s %s", p.Argument, p.Kind))
			}
		}
		if names != nil {
			steps = append(steps, Finding{Level: OK, Cause: PolicyUnsafe,
				Summary: fmt.Sprintf("holdfast sessions detect --apply may have set %s unasked. %s", strings.Join(names, ", "), kind.price),
				Remedy: fmt.Sprintf("To remove that, run %s. To keep it without this note, set it again once the upgrade is finished.",
					strings.Join(removals, ", "))})
		}
	}
	return steps
}

// levelOf returns the level of a step, which is no warning while its remedy has to wait for the cluster version to rise.
func levelOf(awaitsVersion bool) Level {
	if awaitsVersion {
		return OK
	}
	return Warning
}
