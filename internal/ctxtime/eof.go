package ctxtime

import (
	"context"
	"io"
	"time"
)

// eofGrace covers a failover, which is the longest that a sound cluster takes for a command.
const eofGrace = time.Second

// WithEOFGrace returns a context that ends with ctx and with its cause, but lasts at least eofGrace if that cause is io.EOF. The first
// attempt of a blocking command uses it: as in Redis, a client that has closed only its sending side gets what is there already.
func WithEOFGrace(ctx context.Context) (_ context.Context, stop func()) {
	graceful, end := context.WithCancelCause(context.WithoutCancel(ctx))
	earliest := time.Now().Add(eofGrace)
	unwatch := context.AfterFunc(ctx, func() {
		cause := context.Cause(ctx)
		if cause == io.EOF {
			Sleep(graceful, time.Until(earliest))
		}
		end(cause)
	})
	return graceful, func() {
		unwatch()
		end(nil)
	}
}
