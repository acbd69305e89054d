package status

import (
	"fmt"
	"slices"
)

// Phase is how far a move from Redis has come. Until Switched, the source is the only truth.
type Phase string

const (
	Copying  Phase = "copying"  // the first copy is incomplete
	Copied   Phase = "copied"   // ready for the switch
	Holding  Phase = "holding"  // agents hold commands while the last keys are copied
	Switched Phase = "switched" // the cluster is the truth
	Aborted  Phase = "aborted"
)

// Migration is the cluster's record of a move from Redis: see docs/internals/agents.md. The zero value means that there has
// been none. No field contains white space.
type Migration struct {
	Owner  string `json:"-"` // the only one who may copy; never reused
	Phase  Phase  `json:"phase"`
	ID     string `json:"-"`      // ties the source to this cluster
	Source string `json:"source"` // a URL without credentials
	Keys   int64  `json:"keys"`   // of the first copy, so far
	At     int64  `json:"at"`     // when the phase began, in Unix milliseconds
}

// UnderWay reports whether the keyspace is a copy that clients must not use.
func (m Migration) UnderWay() bool {
	return m.Phase == Copying || m.Phase == Copied || m.Phase == Holding
}

// String returns the record as the cluster stores it.
func (m Migration) String() string {
	if m.Phase == "" {
		return ""
	}
	return fmt.Sprintf("%s %s %s %d %d", m.Condition(), m.ID, m.Source, m.Keys, m.At)
}

// Condition returns the words with which the record must still begin for a change to it to apply.
func (m Migration) Condition() string {
	if m.Phase == "" {
		return ""
	}
	return m.Owner + " " + string(m.Phase)
}

// EndHold returns the record after a hold has ended in a phase. The owner changes, which fences its late copies.
func (m Migration) EndHold(phase Phase, at int64) Migration {
	m.Owner, m.Phase, m.At = m.Owner+"+", phase, at
	return m
}

// ParseMigration is the inverse of Migration.String.
func ParseMigration(text string) (m Migration, err error) {
	if text == "" {
		return m, nil
	}
	_, err = fmt.Sscan(text, &m.Owner, &m.Phase, &m.ID, &m.Source, &m.Keys, &m.At)
	if err != nil || m.String() != text || !slices.Contains([]Phase{Copying, Copied, Holding, Switched, Aborted}, m.Phase) {
		return Migration{}, fmt.Errorf("malformed record of a move: %.200q", text)
	}
	return m, nil
}
