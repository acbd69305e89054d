package peerstatus

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxStandstill is how long a node that lacks entries may apply nothing, or hear no majority, before it counts as
	// left behind. Together with the polling Interval it stays below three seconds.
	maxStandstill = 1500 * time.Millisecond
	// maxLag is how far, in time, a node that does apply entries may trail its peers before it counts as left behind.
	maxLag     = 5 * time.Second
	maxTargets = 64
)

// LeftBehind reports whether the cluster is making progress without this node, so that nothing may be answered on the
// authority of the local keyspace. That is so if the node has stopped applying entries that a peer has applied, or
// applies them too slowly. A node that hears nothing from a whole majority must assume the same, unless it knows that
// those nodes are down.
func (t *Tracker) LeftBehind() bool {
	still, lag := t.lagTracker.behind(t.Machine.Index())
	return still > t.Scaled(maxStandstill) || lag > t.Scaled(maxLag) || t.isCutOff()
}

// isCutOff reports whether this node has lost its leader, and the voters that are unreachable or silent, but not known
// to be down, could form a majority without it.
func (t *Tracker) isCutOff() bool {
	r := t.Group.Raft()
	if r == nil || r.State() == raft.Leader || min(time.Since(r.LastContact()), time.Since(t.Started)) < t.Scaled(maxStandstill) {
		return false
	}
	others, need := t.Group.OtherVoters()
	unknown := 0
	for _, id := range others {
		if l := t.Peers.Link(id); l == nil && t.Peers.IsOutOfReach(id) || l != nil && l.IsLate(t.Scaled(maxStandstill)) {
			unknown++
		}
	}
	return unknown > need
}

// furthest returns the highest log index that any connected member has reported as applied.
func (t *Tracker) furthest() (applied uint64) {
	for _, l := range t.Peers.AllLinks() {
		applied = max(applied, Of(l).Applied())
	}
	return applied
}

// lagTracker measures for how long this node has trailed the log indexes that other members have applied.
type lagTracker struct {
	mu      sync.Mutex
	targets []Milestone // indexes that a peer has applied and this node has not, ascending, each with the time first seen
	applied uint64
	moved   time.Time // when this node's applied index was last seen to change
}

// saw records theirs, the highest index that other members have applied, and own, this node's applied index. It forgets
// earlier observations beyond theirs, because those may belong to another log history.
func (c *lagTracker) saw(theirs, own uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(own)
	c.targets = slices.DeleteFunc(c.targets, func(target Milestone) bool { return target.index > theirs })
	switch last := len(c.targets) - 1; {
	case theirs <= own, last >= 0 && theirs <= c.targets[last].index:
	case len(c.targets) == maxTargets:
		c.targets[last].index = theirs
	default:
		c.targets = append(c.targets, Milestone{at: time.Now(), index: theirs})
	}
}

func (c *lagTracker) advance(own uint64) {
	if own != c.applied {
		c.applied, c.moved = own, time.Now()
		c.targets = slices.DeleteFunc(c.targets, func(target Milestone) bool { return target.index <= own })
	}
}

// behind reports how long this node, whose applied index is own, has been trailing. lag is the time for which it has
// lacked an entry that a peer has applied. still is the part of lag in which it has applied nothing at all. Both are 0
// if it lacks nothing.
func (c *lagTracker) behind(own uint64) (still, lag time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(own)
	if len(c.targets) == 0 {
		return 0, 0
	}
	lag = time.Since(c.targets[0].at)
	return min(lag, time.Since(c.moved)), lag
}
