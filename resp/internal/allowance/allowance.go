// Package allowance provides a weighted semaphore whose size can change while it is in use.
package allowance

import (
	"context"
	"slices"
	"sync"
)

// Allowance hands out bytes up to a limit, in the order in which they were asked for. The zero value has the limit 0. It is
// safe for concurrent use.
type Allowance struct {
	mu          sync.Mutex
	limit, used int64
	waiting     []*waiter // oldest first
}

type waiter struct {
	bytes   int64
	granted chan struct{}
}

// SetLimit changes the limit. What is in use beyond a lower limit stays so until it is released.
func (a *Allowance) SetLimit(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.limit = bytes
	a.grant()
}

// TryAcquire takes bytes if that needs no wait, and reports whether it did.
func (a *Allowance) TryAcquire(bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.take(bytes)
}

func (a *Allowance) take(bytes int64) bool {
	if a.used+bytes > a.limit || a.next() >= 0 {
		return false
	}
	a.used += bytes
	return true
}

// Acquire waits until it can take bytes. If ctx ends first, it takes nothing and returns that error.
func (a *Allowance) Acquire(ctx context.Context, bytes int64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	w := a.enqueue(bytes)
	if w == nil {
		return nil
	}
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
		a.withdraw(w)
		return ctx.Err()
	}
}

// enqueue takes bytes and returns nil, or else returns their place in the queue.
func (a *Allowance) enqueue(bytes int64) *waiter {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.take(bytes) {
		return nil
	}
	w := &waiter{bytes, make(chan struct{})}
	a.waiting = append(a.waiting, w)
	return w
}

// withdraw removes a waiter from the queue, or gives back what it has just been granted.
func (a *Allowance) withdraw(w *waiter) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := slices.Index(a.waiting, w); i >= 0 {
		a.waiting = slices.Delete(a.waiting, i, i+1)
	} else {
		a.used -= w.bytes
	}
	a.grant()
}

// Release gives back bytes that were taken.
func (a *Allowance) Release(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.used -= bytes
	if a.used < 0 {
		panic("allowance: more bytes released than were taken")
	}
	a.grant()
}

// next returns the index of the waiter whose turn it is, or -1. One that asks for more than the whole limit holds nobody up.
func (a *Allowance) next() int {
	return slices.IndexFunc(a.waiting, func(w *waiter) bool { return w.bytes <= a.limit })
}

func (a *Allowance) grant() {
	for i := a.next(); i >= 0 && a.used+a.waiting[i].bytes <= a.limit; i = a.next() {
		a.used += a.waiting[i].bytes
		close(a.waiting[i].granted)
		a.waiting = slices.Delete(a.waiting, i, i+1)
	}
}
