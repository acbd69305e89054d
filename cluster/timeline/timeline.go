// Package timeline keeps a node's record of the recent elections, membership changes and episodes of slowness.
//
// No node sees all of an election: only the old leader knows why it handed over, and only a follower knows that the
// leader crashed. Each node therefore records what it knows and sends it to the others, and Merge keeps the most
// informative account. The record is held only in memory, and Raft's safety does not depend on it. It is shown to
// operators, and leaders consult it to back off from repeated handovers.
package timeline

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"holdfast/cluster/status"
)

// MaxEvents is how many events a Timeline keeps; it drops the oldest beyond that.
const MaxEvents = 256

// Timeline is one node's record of the cluster's recent elections and membership changes. It is safe for concurrent
// use.
type Timeline struct {
	self        string
	lossTimeout time.Duration

	mu      sync.Mutex
	events  []status.Event // oldest first; the slice is replaced and never modified, because readers keep it
	won     map[string]int64
	leader  string // id of the last known leader
	term    uint64 // term in which the last known leader was elected
	lost    bool   // no leader is currently known
	loss    Loss   // the latest sign that the last known leader is failing or handing over
	noticed time.Time
}

// Loss is a sign that a leader is failing or handing over, and thus a possible cause of the next election.
type Loss struct {
	Leader, Cause, Detail string
	Since                 time.Time // when the leader stopped accepting writes
}

// New returns the timeline of the node self. If the leader is still in place lossTimeout after a Loss was noted, that
// Loss counts as a false alarm.
func New(self string, lossTimeout time.Duration) *Timeline {
	t := &Timeline{self: self, lossTimeout: lossTimeout, won: map[string]int64{}}
	for _, cause := range status.Causes() {
		t.won[cause] = 0
	}
	return t
}

func rank(cause string) int { return slices.Index(status.Causes(), cause) }

// Suspect notes a possible cause of the next election. It ignores a Loss that is not about the last known leader.
func (t *Timeline) Suspect(loss Loss, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Do not replace a more informative cause of the leader's loss that is still current. For example, a leader that
	// has crashed or handed over is also reported as silent, which says less.
	if loss.Leader != t.leader || rank(loss.Cause) < rank(t.loss.Cause) && (t.lost || now.Sub(t.noticed) <= t.lossTimeout) {
		return
	}
	if t.lost && t.loss.Since.Before(loss.Since) {
		loss.Since = t.loss.Since
	}
	t.loss, t.noticed = loss, now
}

// Follow notes a change of the known leader, which is "" while there is none. It returns the election that this
// reveals, if any.
func (t *Timeline) Follow(leader string, term uint64, now time.Time) []status.Event {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.lost && (t.loss.Cause == "" || now.Sub(t.noticed) > t.lossTimeout) {
		t.loss = Loss{Cause: status.Timeout, Since: now}
	}
	t.lost = leader == ""
	if t.lost {
		return nil
	}
	previous, previousTerm, loss := t.leader, t.term, t.loss
	t.loss = Loss{}
	// Raft can report the old leader's name in a new term, so only the leader itself records its own re-election.
	if leader == previous && (leader != t.self || term == previousTerm) {
		return nil
	}
	t.leader, t.term = leader, term
	e := status.Event{At: now, Kind: status.Election, Node: leader, Term: term, Cause: status.Start}
	if previous != "" {
		e.Previous, e.Cause, e.Detail, e.Waited = previous, loss.Cause, loss.Detail, now.Sub(loss.Since)
	} else if leader != t.self {
		return nil // record no election, because the first leader that this node learns of may have been elected long ago
	}
	if leader == t.self {
		t.won[e.Cause]++
	}
	return []status.Event{e}
}

// Merge adds events from this node or another, and keeps the most informative account of each. The result does not
// depend on their order or on repetitions.
func (t *Timeline) Merge(events []status.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := slices.Clone(t.events)
	for _, e := range events {
		i := slices.IndexFunc(all, func(o status.Event) bool { return o.Kind == e.Kind && o.Term == e.Term && o.Index == e.Index })
		if i < 0 {
			all = append(all, e)
			continue
		}
		first := all[i].At
		if e.At.Before(first) {
			first = e.At
		}
		// Of two accounts of the same event, prefer the one with the more informative cause, and then the one with the
		// shorter Event.Waited: a node that was paused or cut off learns an election's result late, and overstates the
		// wait.
		if cmp.Or(cmp.Compare(rank(e.Cause), rank(all[i].Cause)), cmp.Compare(all[i].Waited, e.Waited)) > 0 {
			all[i] = e
		}
		all[i].At = first
	}
	slices.SortFunc(all, func(a, b status.Event) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
	})
	all = dropOldSlowness(all)
	t.events = slices.Clip(all[max(0, len(all)-MaxEvents):])
}

// maxSlowEvents is how many events about slowness a Timeline keeps, so that they cannot displace the elections.
const maxSlowEvents = MaxEvents / 4

// dropOldSlowness removes the oldest events about slowness, beyond maxSlowEvents, in place.
func dropOldSlowness(events []status.Event) []status.Event {
	kept := 0
	for i, e := range slices.Backward(events) {
		if e.Kind != status.Slow && e.Kind != status.SlowEnded {
			continue
		}
		kept++
		if kept > maxSlowEvents {
			events = slices.Delete(events, i, i+1)
		}
	}
	return events
}

// Events returns the recorded events, oldest first. The caller must not modify them.
func (t *Timeline) Events() []status.Event {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.events
}

// Won returns how many elections this node has won, by cause.
func (t *Timeline) Won() map[string]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.won)
}
