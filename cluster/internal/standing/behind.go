package standing

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	stillFor   = 1500 * time.Millisecond // without applying anything; with Interval, less than three seconds
	longestLag = 5 * time.Second         // of a node that does apply entries, but too slowly
	maxGoals   = 64
)

// LeftBehind reports whether the cluster moves on without this node, so that its copy must vouch for nothing. A node that hears
// nothing of a whole majority has to assume that. One that knows those nodes to be down does not.
func (t *Tracker) LeftBehind() bool {
	still, lag := t.chase.behind(t.Machine.Index())
	return still > t.Scaled(stillFor) || lag > t.Scaled(longestLag) || t.isCutOff()
}

func (t *Tracker) isCutOff() bool {
	r := t.Group.Raft()
	if r == nil || r.State() == raft.Leader || min(time.Since(r.LastContact()), time.Since(t.Started)) < t.Scaled(stillFor) {
		return false
	}
	others, need := t.Group.OtherVoters()
	unknown := 0
	for _, id := range others {
		if l := t.Peers.Link(id); l == nil && t.Peers.IsOutOfReach(id) || l != nil && l.IsLate(t.Scaled(stillFor)) {
			unknown++
		}
	}
	return unknown > need
}

// furthest returns the highest index that a linked member has applied.
func (t *Tracker) furthest() (applied uint64) {
	for _, l := range t.Peers.AllLinks() {
		applied = max(applied, Of(l).Applied())
	}
	return applied
}

// chase follows this node's way to the indexes that others have applied.
type chase struct {
	mu      sync.Mutex
	goals   []Milestone // not reached yet, in ascending order
	applied uint64
	moved   time.Time // when applied was seen to change
}

// saw takes the highest index that the others have applied. A goal beyond it lapses, since it may belong to another history.
func (c *chase) saw(theirs, own uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(own)
	c.goals = slices.DeleteFunc(c.goals, func(goal Milestone) bool { return goal.index > theirs })
	switch last := len(c.goals) - 1; {
	case theirs <= own, last >= 0 && theirs <= c.goals[last].index:
	case len(c.goals) == maxGoals:
		c.goals[last].index = theirs
	default:
		c.goals = append(c.goals, Milestone{at: time.Now(), index: theirs})
	}
}

func (c *chase) advance(own uint64) {
	if own != c.applied {
		c.applied, c.moved = own, time.Now()
		c.goals = slices.DeleteFunc(c.goals, func(goal Milestone) bool { return goal.index <= own })
	}
}

// behind returns for how long this node has lacked an entry that another has applied, and has applied none itself.
func (c *chase) behind(own uint64) (still, lag time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(own)
	if len(c.goals) == 0 {
		return 0, 0
	}
	lag = time.Since(c.goals[0].at)
	return min(lag, time.Since(c.moved)), lag
}
