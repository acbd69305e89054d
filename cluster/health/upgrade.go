package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/internal/release"
	"holdfast/internal/timetext"
)

// Versions describes the cluster version, and what keeps it from rising.
type Versions struct {
	Current, Latest int       // the version in force, and the highest that Facts.Self supports
	WindowEnd       time.Time // the earliest time at which Current rises by itself; zero if it is Latest
	HeldUntil       time.Time // the end of an operator's hold; zero if there is none

	// For a member that is absent, the next fields have what it has last said.
	Older   []string // ids of the members whose release lacks Latest
	Limited []string // ids of the other members that have a lower max-cluster-version
	Unknown bool     // a member has said nothing since Facts.Self started
}

// Upgrade says how far an upgrade has come, and what is left to do.
type Upgrade struct {
	Version int    `json:"version"` // the cluster version in force
	Latest  int    `json:"latest"`  // the highest cluster version that the answering node supports
	Summary string `json:"summary"` // whether and until when a rollback works

	// RollbackUntil is the earliest time, in Unix milliseconds, at which Version rises by itself, or 0 if it is Latest.
	RollbackUntil int64 `json:"rollbackUntil"`

	// Steps are in the order in which to take them. Those of the level Warning are findings too. The others are a
	// normal part of an upgrade, and have the level OK.
	Steps []Finding `json:"steps"`
}

// The causes of the steps that are never findings.
const (
	olderNodes     Cause = "older_nodes"
	olderAgents    Cause = "older_agents"
	versionLimited Cause = "version_limited"
)

// Upgrade evaluates the facts about releases, and about what earlier releases have left behind.
func (f *Facts) Upgrade() Upgrade {
	u := Upgrade{Version: f.Versions.Current, Latest: f.Versions.Latest, Summary: f.rollback()}
	if f.isUpgrading() {
		u.RollbackUntil = f.Versions.WindowEnd.UnixMilli()
	}
	u.Steps = append([]Finding{}, slices.Concat(f.nodeSteps(), f.agentSteps(), f.limitSteps(), f.leftovers())...)
	return u
}

// UpgradeHints returns the part of Upgrade that no finding shows. It is empty unless something is left to do.
func (f *Facts) UpgradeHints() (hints []string) {
	u := f.Upgrade()
	if f.isUpgrading() {
		hints = append(hints, u.Summary)
	}
	for _, step := range u.Steps {
		if step.Level == OK {
			hints = append(hints, step.Summary+" "+step.Remedy)
		}
	}
	return hints
}

// isUpgrading reports whether the cluster version is below this release's. A node that is not a member cannot tell.
func (f *Facts) isUpgrading() bool {
	return len(f.Members) > 0 && f.Versions.Current != 0 && f.Versions.Current < f.Versions.Latest
}

// rollback says whether and until when the nodes can return to the release of the present cluster version.
func (f *Facts) rollback() string {
	v := f.Versions
	if len(f.Members) == 0 || v.Current == 0 {
		return "This node does not know its cluster's version yet."
	}
	if !f.isUpgrading() {
		return fmt.Sprintf("Cluster version %d is in force, so a rollback to a release without it is not possible.", v.Current)
	}
	var absent []string
	for _, m := range f.Members {
		if !m.Linked {
			absent = append(absent, m.ID)
		}
	}
	certain, atLeast := v.WindowEnd, ""
	if len(v.Limited) > 0 || v.Unknown { // the removal of max-cluster-version ends the window, but no hold
		certain = v.HeldUntil
	}
	if certain.After(f.Now) {
		atLeast = ", and at least until " + timetext.Minute(certain)
	}
	begin := fmt.Sprintf("The upgrade from cluster version %d to %d is not finished. A rollback works ", v.Current, v.Latest)
	switch {
	case len(v.Limited) > 0:
		return begin + "until max-cluster-version is removed from all nodes" + atLeast + "."
	case len(v.Older) > 0:
		return begin + "until a day after the last node is upgraded" + atLeast + "."
	case len(absent) > 0:
		return begin + "until the cluster reaches " + strings.Join(absent, ", ") + " again" + atLeast + "."
	}
	return begin + "until " + timetext.Minute(v.WindowEnd) + ", when the version rises by itself. Run holdfast upgrade finish to raise it now, " +
		"or holdfast upgrade hold 7d to keep it for longer."
}

// newestRelease returns the highest release that a member reports, or "" if none does.
func (f *Facts) newestRelease() (newest string) {
	for _, m := range f.Members {
		if release.Older(newest, m.Release) {
			newest = m.Release
		}
	}
	return newest
}

func (f *Facts) nodeSteps() []Finding {
	var older []string
	newest := f.newestRelease()
	for _, m := range f.Members {
		if slices.Contains(f.Versions.Older, m.ID) || m.Release != "" && release.Older(m.Release, newest) {
			older = append(older, fmt.Sprintf("%s (%s)", m.ID, release.Name(m.Release)))
		}
	}
	if older == nil {
		return nil
	}
	return []Finding{{Level: OK, Cause: olderNodes, Summary: "These nodes run an earlier release than the others: " + strings.Join(older, ", ") + ".",
		Remedy: "Upgrade them one at a time: see docs/operate/upgrade.md#upgrade-the-nodes."}}
}

func (f *Facts) agentSteps() (steps []Finding) {
	releases := f.fleet().Releases
	for _, name := range slices.Sorted(maps.Keys(releases)) {
		if release.Older(name, f.newestRelease()) {
			steps = append(steps, Finding{Level: OK, Cause: olderAgents, Summary: releases[name].otherRelease(name),
				Remedy: "Install " + f.newestRelease() + " there: see docs/operate/upgrade.md#upgrade-the-agents."})
		}
	}
	return steps
}

func (f *Facts) limitSteps() []Finding {
	if !f.isUpgrading() || len(f.Versions.Limited) == 0 {
		return nil
	}
	remedy := "To finish the upgrade, remove that setting, and restart the nodes one at a time."
	if f.Versions.HeldUntil.After(f.Now) {
		remedy += " Then run holdfast upgrade finish, or wait for the end of the hold."
	}
	return []Finding{{Level: OK, Cause: versionLimited, Summary: "max-cluster-version holds the version at " + strings.Join(f.Versions.Limited, ", ") + ".",
		Remedy: remedy}}
}

// checkUpgrade warns of what earlier releases have left behind, and if members have held the cluster version back for
// more than holdBackTime. The uptime of this node serves as that duration: the version never falls, so if it is too low
// now, it has been since this node started.
func (e *examination) checkUpgrade() {
	if self, _ := e.Member(e.Self); len(e.HeldBackBy) > 0 && self.Uptime > holdBackTime {
		e.warn(HeldBack, "", "Once no rollback is wanted, upgrade those nodes or remove their max-cluster-version. holdfast upgrade lists what is left.",
			"The cluster version has been held back for over a day, by %s.", strings.Join(e.HeldBackBy, ", "))
	}
	for _, step := range e.leftovers() {
		if step.Level == Warning {
			e.warnings = append(e.warnings, step)
		}
	}
}
