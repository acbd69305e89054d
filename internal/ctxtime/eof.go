package ctxtime

import (
	"context"
	"io"
	"time"
)

// eofGrace is how long, counted from its creation, a context from WithEOFGrace stays alive despite an EOF. It covers a
// failover, which is the longest that a healthy cluster takes for a command.
const eofGrace = time.Second

// WithEOFGrace returns a context that is cancelled with ctx and with the same cause. If that cause is io.EOF, the
// context lasts until at least eofGrace after this call. The first attempt of a blocking command uses it, so that, as
// in Redis, a client that has closed only its sending side still gets data that is already available.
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
