package health

import (
	"fmt"
	"slices"
	"strings"
)

// State says whether a member does its work, and if not, why.
type State string

// The states of a member. Only a member that is Up or Slow counts towards the failures that the cluster tolerates.
const (
	Up          State = "up"
	Down        State = "down"        // this node has no connection to the member
	Silent      State = "silent"      // the member is connected, but does not answer
	Unreachable State = "unreachable" // the member does not answer this node, but answers another
	Quarantined State = "quarantined" // the member's keyspace differs from the majority's
	Forked      State = "forked"      // the member's log and the leader's have different histories
	BadDisk     State = "bad-disk"    // the member's disk is full or stalled, or its data directory is gone
	Stopping    State = "stopping"
	CutOff      State = "cut-off" // the member answers this node, but has no contact with the leader
	Behind      State = "behind"  // the member does not store or apply entries as fast as they are committed
	Slow        State = "slow"    // the member keeps up with the log, but is degraded
)

const maxLag = 10_000 // unapplied entries beyond which a member counts as Behind

// State returns the state of a member. Without a leader there are no new entries, so no member is CutOff or Behind.
func (f *Facts) State(m Member) State {
	leader, led := f.leader()
	switch {
	case m.Forked != "" || m.Stale != "":
		return Forked
	case !m.Answers && f.reachedBy(m.ID) != "":
		return Unreachable
	case !m.Linked:
		return Down
	case !m.Answers:
		return Silent
	case m.Diverged:
		return Quarantined
	case m.Unfit || m.NoRoom:
		return BadDisk
	case m.Stopping:
		return Stopping
	case led && !inContact(m, leader):
		return CutOff
	case led && (!m.Stores || m.Lag > maxLag):
		return Behind
	case slices.ContainsFunc(f.degraded(), func(l Limp) bool { return l.Node == m.ID && l.Peer == "" }):
		return Slow
	}
	return Up
}

// Acknowledges reports whether a member is known to store and acknowledge a leader's entries: there is a leader, and
// the member is Up or Slow.
func (f *Facts) Acknowledges(m Member) bool {
	_, led := f.leader()
	state := f.State(m)
	return led && (state == Up || state == Slow)
}

// Member returns the member with the given id, or the zero value and false.
func (f *Facts) Member(id string) (Member, bool) {
	i := slices.IndexFunc(f.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return f.Members[i], true
}

// leader returns the leader, and false if there is none that answers.
func (f *Facts) leader() (Member, bool) {
	m, _ := f.Member(f.Leader)
	return m, m.Answers
}

// reachedBy returns the id of a member that reaches the given member although this node does not, or "" if there is
// none.
func (f *Facts) reachedBy(id string) string {
	for _, m := range f.Members {
		if slices.Contains(m.Reaches, id) {
			return m.ID
		}
	}
	return ""
}

func inContact(a, b Member) bool {
	return !slices.Contains(a.Unheard, b.ID) && !slices.Contains(b.Unheard, a.ID)
}

// voters returns the voters that satisfy the given predicate.
func (f *Facts) voters(is func(Member) bool) []Member {
	return slices.DeleteFunc(slices.Clone(f.Members), func(m Member) bool { return !m.Voter || !is(m) })
}

func anyone(Member) bool    { return true }
func answers(m Member) bool { return m.Answers }

func hasReported(m Member) bool { return m.Uptime > 0 }

// canStore reports whether a member answers and is able to store entries. A quarantined member can store them, although
// it is unfit to lead.
func canStore(m Member) bool { return m.Answers && (!m.Unfit || m.Diverged && m.DiskError == "") }

func (f *Facts) quorum() int { return len(f.voters(anyone))/2 + 1 }

// FailuresTolerated returns how many voters can fail, whichever they are, without stopping writes. It is negative if
// fewer voters than a quorum can store entries.
func (f *Facts) FailuresTolerated() int {
	if spare := len(f.voters(canStore)) - f.quorum(); spare <= 0 || f.WriteError != "" {
		return min(spare, 0)
	}
	working, failures := f.voters(f.Acknowledges), 0
	for f.survivesAny(working, 0, failures+1) {
		failures++
	}
	return failures
}

// survivesAny reports whether writes continue after any combination of the given number of failures among the voters in
// working[from:].
func (f *Facts) survivesAny(working []Member, from, failures int) bool {
	switch {
	case len(working)-failures < f.quorum():
		return false
	case allInContact(working): // if all voters reach each other, any quorum can elect a leader: no search needed
		return true
	case failures == 0:
		return f.suffice(working)
	}
	for i := from; i < len(working); i++ {
		if !f.survivesAny(without(working, working[i].ID), i, failures-1) {
			return false
		}
	}
	return true
}

func allInContact(members []Member) bool {
	for i, m := range members {
		if slices.ContainsFunc(members[:i], func(other Member) bool { return !inContact(m, other) }) {
			return false
		}
	}
	return true
}

func without(members []Member, id string) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.ID == id })
}

// suffice reports whether the given working voters can commit entries on their own. If the leader is not among them
// they have to elect one, which is certain to succeed only in a quorum whose members are all in contact with each
// other.
func (f *Facts) suffice(working []Member) bool {
	if slices.ContainsFunc(working, func(m Member) bool { return m.ID == f.Leader }) {
		return len(working) >= f.quorum()
	}
	return haveClique(working, f.quorum())
}

// haveClique reports whether the members include a subset of the given size in which all are in contact with each
// other.
func haveClique(members []Member, size int) bool {
	for i, m := range members {
		contacts := slices.DeleteFunc(slices.Clone(members[i+1:]), func(other Member) bool { return !inContact(m, other) })
		if size == 1 || haveClique(contacts, size-1) {
			return true
		}
	}
	return false
}

// MayStop reports whether writes would continue without the member id, and gives the reason as a sentence.
//
// While writes fail, no voter may stop: a node that is cut off sees the same as the last survivor would, and the voters
// that it considers lost may be the ones that are serving.
func (f *Facts) MayStop(id string) (yes bool, why string) {
	m, known := f.Member(id)
	voters, rest := f.voters(anyone), without(f.voters(f.Acknowledges), id)
	switch {
	case !known:
		return false, fmt.Sprintf("%s knows no member %s.", f.Self, id)
	case !m.Voter && f.WriteError == "":
		return true, fmt.Sprintf("%s is not a voter.", id)
	case len(voters) == 1 && m.Voter:
		return false, fmt.Sprintf("%s is the only voter, so nothing serves while it is stopped.", id)
	case f.WriteError != "":
		return false, fmt.Sprintf("Writes fail at %s already, so it cannot tell whether %s is needed%s.", f.Self, id, f.absent())
	case len(rest) < f.quorum():
		return false, fmt.Sprintf("Without %s, %d of the %d voters would acknowledge entries, and %d must%s.",
			id, len(rest), len(voters), f.quorum(), f.absent())
	case !f.suffice(rest):
		return false, fmt.Sprintf("Without %s, the other voters might elect no leader, because they do not all reach each other.", id)
	}
	why = fmt.Sprintf("Without %s, %d of the %d voters acknowledge entries.", id, len(rest), len(voters))
	if len(m.DiffersFrom) > 0 {
		why += " Keep its data directory: its state is disputed, and may be the only right one."
	}
	return true, why
}

// absent lists the voters that are not Up, for the end of a sentence, as in " (b: down, c: silent)". It returns "" if
// all are Up.
func (f *Facts) absent() string {
	var list []string
	for _, m := range f.voters(func(m Member) bool { return f.State(m) != Up }) {
		list = append(list, fmt.Sprintf("%s: %s", m.ID, f.State(m)))
	}
	if list == nil {
		return ""
	}
	return " (" + strings.Join(list, ", ") + ")"
}
