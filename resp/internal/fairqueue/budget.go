// Package fairqueue provides Budget, a weighted semaphore whose waiters are served by fair queueing.
package fairqueue

import (
	"context"
	"slices"
	"sort"
	"sync"
)

// Budget is a weighted semaphore that admits work while less than Limit is in use. Work of any cost can therefore run,
// and the work admitted last may exceed the limit. It is safe for concurrent use.
//
// Waiters are served in rounds, in the order of their virtual finish times. A waiter whose cost is a fraction of the
// mean waits for only that fraction of a round. A cost above the mean counts as the mean, so that nobody waits for more
// than about one round, because a high cost may stand for many requests that share a connection.
type Budget struct {
	Limit int

	mu      sync.Mutex
	used    int
	waiting []*waiter // sorted by waiter.due. Invariant: it is empty while used < Limit.
	wanted  int       // sum of the waiters' costs
	clock   float64   // virtual time: the cost that each waiter would have been granted if all were served in parallel
}

type waiter struct {
	cost     int
	charge   float64 // cost, capped at the waiters' mean cost; determines the place in the queue
	due      float64 // virtual finish time, on Budget.clock
	admitted chan struct{}
}

// TryTake takes cost from the budget if that needs no waiting, and reports whether it did.
func (b *Budget) TryTake(cost int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used >= b.Limit {
		return false
	}
	b.used += cost
	return true
}

// Take waits until it has taken cost. It returns false, and has taken nothing, if ctx ends first.
func (b *Budget) Take(ctx context.Context, cost int) bool {
	w := b.enqueue(cost)
	select {
	case <-w.admitted:
		return true
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	at := slices.Index(b.waiting, w)
	if at >= 0 {
		b.remove(at)
	}
	return at < 0
}

// Give returns cost to the budget, and admits the waiters that then fit. A negative cost takes more, without waiting.
func (b *Budget) Give(cost int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= cost
	b.admit()
}

func (b *Budget) enqueue(cost int) *waiter {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.wanted += cost
	mean := b.wanted / (len(b.waiting) + 1)
	w := &waiter{cost: cost, charge: float64(min(cost, mean)), admitted: make(chan struct{})}
	w.due = b.clock + w.charge
	at := sort.Search(len(b.waiting), func(i int) bool { return b.waiting[i].due > w.due })
	b.waiting = slices.Insert(b.waiting, at, w)
	b.admit()
	return w
}

func (b *Budget) admit() {
	for len(b.waiting) > 0 && b.used < b.Limit {
		w := b.waiting[0]
		b.used += w.cost
		b.clock += w.charge / float64(len(b.waiting))
		b.remove(0)
		close(w.admitted)
	}
}

func (b *Budget) remove(at int) {
	b.wanted -= b.waiting[at].cost
	b.waiting = slices.Delete(b.waiting, at, at+1)
}
