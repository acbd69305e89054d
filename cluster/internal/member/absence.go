package member

import (
	"maps"
	"time"
)

// RemoveAfter is how long a non-voter may be absent before it is removed from a complete cluster.
const RemoveAfter = time.Hour

// Absences keeps nodes that come back under new ids from piling up as dead voters, which would raise the quorum until it
// is out of reach. A node that has caught up takes the vote of one that does not answer. That one stays a non-voter, so a
// wrong guess costs nothing: if it returns, it is promoted like any other.
//
// It maps a member's id to when the leader first missed it.
type Absences map[string]time.Time

// Presence is what the leader has just seen of a member.
type Presence struct {
	ID      string
	Voter   bool
	Present bool
}

// note records a presence, and returns for how long the member has been absent.
func (a Absences) note(m Presence, now time.Time) time.Duration {
	if m.Present {
		delete(a, m.ID)
		return 0
	}
	if _, missed := a[m.ID]; !missed {
		a[m.ID] = now
	}
	return now.Sub(a[m.ID])
}

// MakeRoom decides about the promotion of a node that has caught up. It may go ahead at once if all voters are present.
// Otherwise it waits until one has been absent for longer than a restart takes, and that one is demoted first: if the new
// voter died right after its promotion, the two dead ones could leave no majority for the demotion.
func (a Absences) MakeRoom(voters []Presence, restart time.Duration, now time.Time) (demote string, promote bool) {
	promote = true
	for _, m := range voters {
		absent := a.note(m, now)
		promote = promote && m.Present
		if demote == "" && !m.Present && absent >= restart {
			demote = m.ID
		}
	}
	return demote, promote || demote != ""
}

// Expired returns the non-voters to remove: those absent for RemoveAfter, provided that the cluster has the expected voters.
// MakeRoom decides about a voter within the time decision, so an older note of a voter is of an earlier absence.
func (a Absences) Expired(members []Presence, expect int, decision time.Duration, now time.Time) (ids []string) {
	voters, current := 0, map[string]bool{}
	for _, m := range members {
		current[m.ID] = !m.Voter || now.Sub(a[m.ID]) <= decision
		if m.Voter {
			voters++
		}
	}
	maps.DeleteFunc(a, func(id string, _ time.Time) bool { return !current[id] })
	for _, m := range members {
		if !m.Voter && a.note(m, now) >= RemoveAfter && voters >= expect {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
