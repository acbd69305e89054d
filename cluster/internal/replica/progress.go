package replica

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"holdfast/fsm"
)

// progress lets goroutines wait until the state machine has reached a log index or a time.
type progress struct {
	waiting atomic.Int32 // length of waiters, so that advance takes no lock when nobody waits

	mu      sync.Mutex
	waiters []*waiter
}

type waiter struct {
	index uint64
	clock fsm.Millis
	done  chan struct{}
}

// wait returns nil once m has applied the given log index and its clock has reached the given time. If ctx ends first,
// it returns the error of ctx.
func (p *progress) wait(ctx context.Context, m *fsm.Machine, index uint64, clock fsm.Millis) error {
	if m.Index() >= index && m.Clock() >= clock {
		return nil
	}
	w := &waiter{index, clock, make(chan struct{})}
	p.mu.Lock()
	p.waiters = append(p.waiters, w)
	p.waiting.Add(1)
	p.mu.Unlock()
	p.advance(m) // the state machine may have reached the target before the waiter was in the list

	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
		p.mu.Lock()
		defer p.mu.Unlock()
		if i := slices.Index(p.waiters, w); i >= 0 {
			p.waiters = slices.Delete(p.waiters, i, i+1)
			p.waiting.Add(-1)
		}
		return ctx.Err()
	}
}

// advance releases the waiters whose log index and time m has reached.
func (p *progress) advance(m *fsm.Machine) {
	if p.waiting.Load() == 0 {
		return
	}
	index, clock := m.Index(), m.Clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	left := p.waiters[:0]
	for _, w := range p.waiters {
		if index >= w.index && clock >= w.clock {
			close(w.done)
			p.waiting.Add(-1)
		} else {
			left = append(left, w)
		}
	}
	clear(p.waiters[len(left):])
	p.waiters = left
}
