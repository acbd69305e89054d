package retry

import (
	"context"
	"time"

	"holdfast/internal/ctxtime"
)

const pollInterval = 25 * time.Millisecond

// Poll calls check until it succeeds or fails with a Final error. When the limit passes or ctx ends, it returns the last error.
func Poll(ctx context.Context, limit time.Duration, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := check()
		if err == nil || IsFinal(err) || !ctxtime.Sleep(ctx, pollInterval) {
			return err
		}
	}
}
