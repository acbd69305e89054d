package status

import (
	"fmt"
	"time"
)

// Phase is how far a migration from Redis has come. It decides which side is the truth: see Migration.Truth.
type Phase string

const (
	Copying  Phase = "copying"  // the first copy is incomplete
	Copied   Phase = "copied"   // ready for the switch
	Holding  Phase = "holding"  // agents hold commands while the last keys are copied
	Switched Phase = "switched" // the cluster is the truth
	Aborted  Phase = "aborted"

	// The way back, from cluster version 4 on.
	Returning   Phase = "returning"    // the cluster's keys are copied to the source
	HoldingBack Phase = "holding-back" // the cluster refuses commands while the last keys are copied
	Returned    Phase = "returned"     // the source is the truth again
)

// Side is one end of a migration.
type Side string

const (
	Source  Side = "source"
	Cluster Side = "cluster"
)

// TruthSetting is the name under which a node tells its agents the result of Migration.Truth.
const TruthSetting = "migration-truth"

// truths has every phase, with the side that has all acknowledged writes in it.
var truths = map[Phase]Side{
	Copying: Source, Copied: Source, Holding: Source, Returned: Source,
	Switched: Cluster, Returning: Cluster, HoldingBack: Cluster,
	Aborted: "",
}

// Migration is the cluster's record of a migration from Redis: see docs/internals/transfer.md#migration. The zero value means that there has
// been none. No field contains white space.
type Migration struct {
	Owner  string `json:"-"` // the only one who may copy; never reused
	Phase  Phase  `json:"phase"`
	ID     string `json:"-"`      // ties the source to this cluster
	Source string `json:"source"` // a URL without credentials
	Keys   int64  `json:"keys"`   // of the first copy, so far
	At     int64  `json:"at"`     // when the phase began, in Unix milliseconds

	Hold time.Duration `json:"-"` // the limit of HoldingBack; stored only in that phase
}

// Truth returns the side that has every acknowledged write, or "" if the cluster is in no migration. Whatever writes in bulk asks it.
func (m Migration) Truth() Side { return truths[m.Phase] }

// Serves reports whether the agents of the migration get their commands answered by the cluster.
func (m Migration) Serves() bool { return m.Phase == Switched || m.Phase == Returning }

// IsWayBack reports whether the phase needs cluster version 4.
func (m Migration) IsWayBack() bool {
	return m.Phase == Returning || m.Phase == HoldingBack || m.Phase == Returned
}

// UnderWay reports whether agents mark their writes for a switch.
func (m Migration) UnderWay() bool {
	return m.Phase == Copying || m.Phase == Copied || m.Phase == Holding
}

// String returns the record as the cluster stores it.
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

// Condition returns the words with which the record must still begin for a change to it to apply.
func (m Migration) Condition() string {
	if m.Phase == "" {
		return ""
	}
	return m.Owner + " " + string(m.Phase)
}

// EndHold returns the record after a hold has ended in a phase. The owner changes, so its late copies fail the ownership check.
func (m Migration) EndHold(phase Phase, at int64) Migration {
	m.Owner, m.Phase, m.At = m.Owner+"+", phase, at
	return m
}

// GiveUpHold returns the record after a hold has ended without a change of sides, or false if there is no hold.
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
	fmt.Sscan(text, &m.Owner, &m.Phase, &m.ID, &m.Source, &m.Keys, &m.At, &m.Hold) // what it could not read makes the texts differ
	if _, known := truths[m.Phase]; !known || m.String() != text {
		return Migration{}, fmt.Errorf("malformed record of a migration: %.200q", text)
	}
	return m, nil
}
