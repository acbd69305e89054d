package member

import (
	"maps"
	"time"
)

// RemoveAfter is how long a non-voter may be absent before the leader removes it, provided that the cluster has its
// expected number of voters.
const RemoveAfter = time.Hour

// Absences maps a member's id to the time when the leader first found it absent.
//
// It keeps nodes that return under new ids from piling up as dead voters, which would raise the quorum until it is out
// of reach. A non-voter that has caught up takes over the vote of a voter that does not answer. The absent node stays a
// member as a non-voter, so a wrong guess costs nothing: if it returns, it is promoted like any other node.
type Absences map[string]time.Time

// Presence says whether the leader has just been able to reach a member, and whether the member votes.
type Presence struct {
	ID      string
	Voter   bool
	Present bool
}

// note records whether a member is present, and returns for how long it has been absent.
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

// MakeRoom decides whether a non-voter that has caught up may be promoted, and which voter to demote first ("" for
// none). If all voters are present, the promotion may proceed at once. Otherwise it waits until a voter has been absent
// for as long as a restart takes (the parameter restart). The demotion must come first: if the new voter died right
// after its promotion, the two dead voters could leave no majority for the demotion.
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

// Expired returns the non-voters to remove: those absent for RemoveAfter, provided that the cluster has at least the
// expected number of voters. It also forgets the absences of former members, and any voter's absence that is older than
// the parameter decision. That duration is the longest that MakeRoom takes to decide about a voter, so an older record
// is left over from an earlier absence.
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
