// Package ctxtime combines contexts with timers.
package ctxtime

import (
	"context"
	"time"
)

// Sleep waits for a time or until ctx ends, and reports whether ctx is still alive.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
