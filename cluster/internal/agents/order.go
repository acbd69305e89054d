package agents

import (
	"slices"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// order restores the order of one agent's batches, which arrive on different connections and may overtake each other.
// It holds a batch back until the batches with its requests' predecessors (see outbox.Chain) have been submitted to the
// leader. This is only an optimization: the state machine would defer a request that arrives before its predecessor,
// which costs the whole chain a round trip.
type order struct {
	mu        sync.Mutex
	submitted [4 * overlap.MaxWrites]numberRange // ring buffer: sequence numbers of the latest batches submitted to a leader
	next      int                                // index of the ring buffer's oldest element, which is overwritten next
	changed   chan struct{}                      // closed by noteSubmitted to wake held batches; nil while none is held
}

type numberRange struct{ first, last uint64 }

func rangeOf(numbers []uint64) numberRange {
	return numberRange{slices.Min(numbers), slices.Max(numbers)}
}

func (r numberRange) has(number uint64) bool { return r.first <= number && number <= r.last }

// maxHoldTime bounds how long a batch is held for a predecessor, which may have been refused or lost, or may have gone
// through another node.
const maxHoldTime = 20 * time.Millisecond

// awaitPredecessors waits until the predecessors of an agent's chained requests have been submitted to the leader, but
// at most for maxHoldTime.
func (o *order) awaitPredecessors(group *fsm.AgentGroup) {
	var tooLong <-chan time.Time
	for changed := o.missingPredecessor(group); changed != nil; changed = o.missingPredecessor(group) {
		if tooLong == nil {
			tooLong = time.After(maxHoldTime)
		}
		select {
		case <-changed:
		case <-tooLong:
			return
		}
	}
}

// missingPredecessor returns nil if every request that the group's requests must follow has been submitted to the
// leader, or was already answered or abandoned. Otherwise it returns a channel that is closed when the next batch is
// submitted.
func (o *order) missingPredecessor(group *fsm.AgentGroup) <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, r := range group.Requests {
		predecessor := group.Numbers[i] - uint64(r.Behind)
		inEarlierBatch := r.Behind != 0 && group.LowWater < predecessor && predecessor < group.Numbers[0]
		if !inEarlierBatch || slices.ContainsFunc(o.submitted[:], func(r numberRange) bool { return r.has(predecessor) }) {
			continue
		}
		if o.changed == nil {
			o.changed = make(chan struct{})
		}
		return o.changed
	}
	return nil
}

// noteSubmitted records that the requests with these sequence numbers have been submitted to the leader, and wakes the
// batches held for them.
func (o *order) noteSubmitted(numbers []uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.submitted[o.next] = rangeOf(numbers)
	o.next = (o.next + 1) % len(o.submitted)
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}
