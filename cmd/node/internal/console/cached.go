package console

import (
	"sync"
	"time"
)

// cached holds a value that is costly to compute, so that the cost does not depend on the number of open pages. The zero
// value is ready.
type cached[T any] struct {
	mu    sync.Mutex
	at    time.Time
	value T
}

// get returns the value, and first computes it if it is older than maxAge. Concurrent calls wait for one computation. The
// callers share the value, so they must not modify it.
func (c *cached[T]) get(maxAge time.Duration, compute func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) >= maxAge {
		c.value = compute()
		c.at = time.Now()
	}
	return c.value
}
