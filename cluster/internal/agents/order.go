package agents

import (
	"slices"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// order holds back a batch of an agent that has overtaken another, as they come on different connections. That only saves time: the
// keyspace would defer a request that reaches it before its predecessor, which costs the whole chain a round trip.
type order struct {
	mu      sync.Mutex
	passed  [4 * overlap.MaxWrites]numberRange // of the latest batches that went to a leader
	next    int                                // the oldest place in passed
	changed chan struct{}                      // closed by notePassed; nil while nobody waits
}

type numberRange struct{ first, last uint64 }

func rangeOf(numbers []uint64) numberRange {
	return numberRange{slices.Min(numbers), slices.Max(numbers)}
}

func (r numberRange) has(number uint64) bool { return r.first <= number && number <= r.last }

// longestHold ends the wait for a predecessor that was refused, was lost, or went through another node.
const longestHold = 20 * time.Millisecond

// awaitPredecessors returns when the requests that those of a group follow have gone to the leader.
func (o *order) awaitPredecessors(group *fsm.AgentGroup) {
	var tooLong <-chan time.Time
	for changed := o.lacks(group); changed != nil; changed = o.lacks(group) {
		if tooLong == nil {
			tooLong = time.After(longestHold)
		}
		select {
		case <-changed:
		case <-tooLong:
			return
		}
	}
}

// lacks returns nil if no predecessor is missing, and otherwise a channel that the next batch closes.
func (o *order) lacks(group *fsm.AgentGroup) <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, r := range group.Requests {
		predecessor := group.Numbers[i] - uint64(r.Behind)
		inEarlierBatch := r.Behind != 0 && group.LowWater < predecessor && predecessor < group.Numbers[0]
		if !inEarlierBatch || slices.ContainsFunc(o.passed[:], func(r numberRange) bool { return r.has(predecessor) }) {
			continue
		}
		if o.changed == nil {
			o.changed = make(chan struct{})
		}
		return o.changed
	}
	return nil
}

// notePassed records that the requests with some numbers have gone to the leader.
func (o *order) notePassed(numbers []uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.passed[o.next] = rangeOf(numbers)
	o.next = (o.next + 1) % len(o.passed)
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}
