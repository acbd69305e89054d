// Package ctxtime combines contexts with timers.
package ctxtime

import (
	"context"
	"time"
)

// Sleep waits for the duration d or until ctx is done. It returns false if ctx is done.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
