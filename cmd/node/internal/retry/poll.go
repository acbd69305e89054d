package retry

import (
	"context"
	"time"

	"holdfast/internal/ctxtime"
)

const pollInterval = 25 * time.Millisecond

// Poll calls check repeatedly until it succeeds or returns a Final error. When the time limit passes or ctx is done,
// Poll returns check's last error.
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
