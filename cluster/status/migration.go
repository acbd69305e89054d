package status

import (
	"fmt"
	"time"
)

// Phase is how far a migration from Redis has come. It decides which side is authoritative: see Migration.Truth.
type Phase string

const (
	Copying  Phase = "copying"  // the initial copy from the source is incomplete
	Copied   Phase = "copied"   // the initial copy is complete, and the migration is ready for the switch
	Holding  Phase = "holding"  // agents hold commands while the last keys are copied
	Switched Phase = "switched" // the switch is done, and the cluster is the authoritative side
	Aborted  Phase = "aborted"

	// The phases of migrating back to the source, which need cluster version 4.
	Returning   Phase = "returning"    // the cluster's keys are copied to the source
	HoldingBack Phase = "holding-back" // the cluster refuses commands while the last keys are copied
	Returned    Phase = "returned"     // the source is the authoritative side again
)

// Side is one end of a migration: the source Redis, or the Holdfast cluster.
type Side string

const (
	Source  Side = "source"
	Cluster Side = "cluster"
)

// TruthSetting is the name of the setting with which a node tells its agents the authoritative side of a migration
// (Migration.Truth).
const TruthSetting = "migration-truth"

// authoritativeSides maps every phase to the side that has all acknowledged writes during it.
var authoritativeSides = map[Phase]Side{
	Copying: Source, Copied: Source, Holding: Source, Returned: Source,
	Switched: Cluster, Returning: Cluster, HoldingBack: Cluster,
	Aborted: "",
}

// Migration is the cluster's record of a migration from Redis: see docs/internals/transfer.md#migration. The zero value means that there has
// been none. No field contains white space.
type Migration struct {
	Owner  string `json:"-"` // identifies the one migration process that may copy keys; never reused
	Phase  Phase  `json:"phase"`
	ID     string `json:"-"`      // identifies the migration, and ties the source to this cluster
	Source string `json:"source"` // URL of the source, without credentials
	Keys   int64  `json:"keys"`   // number of keys that the initial copy has transferred so far
	At     int64  `json:"at"`     // when the phase began, in Unix milliseconds

	Hold time.Duration `json:"-"` // time limit of the phase HoldingBack; stored only in that phase
}

// Truth returns the authoritative side, which has every acknowledged write, or "" if the cluster is in no migration.
// Anything that writes in bulk consults it first.
func (m Migration) Truth() Side { return authoritativeSides[m.Phase] }

// Serves reports whether the cluster answers the commands of the agents that take part in the migration.
func (m Migration) Serves() bool { return m.Phase == Switched || m.Phase == Returning }

// IsWayBack reports whether the phase belongs to a migration back to the source, which needs cluster version 4.
func (m Migration) IsWayBack() bool {
	return m.Phase == Returning || m.Phase == HoldingBack || m.Phase == Returned
}

// UnderWay reports whether a migration to the cluster is in progress and not yet switched. In these phases, agents
// record at the source which keys they write, so that the switch can copy those keys again.
func (m Migration) UnderWay() bool {
	return m.Phase == Copying || m.Phase == Copied || m.Phase == Holding
}

// String returns the record in the form that the cluster stores, or "" if there has been no migration.
func (m Migration) String() string {
	if m.Phase == "" {
		return ""
	}
	text := fmt.Sprintf("%s %s %s %d %d", m.Condition(), m.ID, m.Source, m.Keys, m.At)
	if m.Phase == HoldingBack {
		text += fmt.Sprintf(" %d", m.Hold)
	}
	return text
}

// Condition returns the owner and the phase, with which the stored record begins. A change to the record applies only
// if the record still begins with them (compare-and-set).
func (m Migration) Condition() string {
	if m.Phase == "" {
		return ""
	}
	return m.Owner + " " + string(m.Phase)
}

// EndHold returns the record after a hold (Holding or HoldingBack) has ended in the given phase, at a time in Unix
// milliseconds. The owner changes, so that late copies by the previous owner fail the ownership check.
func (m Migration) EndHold(phase Phase, at int64) Migration {
	m.Owner, m.Phase, m.At = m.Owner+"+", phase, at
	return m
}

// GiveUpHold returns the record after a hold (Holding or HoldingBack) was abandoned, which leaves the authoritative
// side unchanged. It returns false if the record is in no hold.
func (m Migration) GiveUpHold(at int64) (Migration, bool) {
	switch m.Phase {
	case Holding:
		return m.EndHold(Copied, at), true
	case HoldingBack:
		return m.EndHold(Switched, at), true
	}
	return m, false
}

// ParseMigration is the inverse of Migration.String.
func ParseMigration(text string) (m Migration, err error) {
	if text == "" {
		return m, nil
	}
	// Errors are ignored here: a field that cannot be parsed makes m.String differ from the text.
	fmt.Sscan(text, &m.Owner, &m.Phase, &m.ID, &m.Source, &m.Keys, &m.At, &m.Hold)
	if _, known := authoritativeSides[m.Phase]; !known || m.String() != text {
		return Migration{}, fmt.Errorf("malformed record of a migration: %.200q", text)
	}
	return m, nil
}
