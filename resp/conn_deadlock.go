package resp

import (
	"errors"
	"time"

	"holdfast/resp/internal/backlog"
)

// deadlockDetector distinguishes a deadlocked client from a slow reader, once the client has more to send than its
// backlog (see readAhead) can hold. A deadlocked client is stuck in a write, so it reads nothing. The only sign that a
// client reads is that its socket accepts more replies.
type deadlockDetector struct {
	since time.Time // when the client first had to wait for room in its backlog
	// waited is the total time for which the connection has chosen to sleep while its backlog was full (see waitsFor).
	// Unlike the elapsed time, it excludes delays from a busy processor.
	waited  time.Duration
	settled time.Time // when the total of the sleeps reached kernelSettleTime; zero before that
}

const (
	// deadlockTimeout is how long a client may wait for room in its backlog without reading. The largest backlogs get
	// up to an eighth less, so that their connections are closed first, and the other clients can use their memory.
	deadlockTimeout = 4 * time.Second

	// kernelSettleTime is how long the kernel may keep enlarging the buffers of a full socket. During that time the
	// socket accepts more replies, which looks as if the client were reading.
	kernelSettleTime = 2 * time.Second
)

var errDeadlocked = errors.New("resp: the client's backlog is full")

// waitsFor records that the connection is about to sleep for the given duration, because the client's backlog has no
// room.
func (d *deadlockDetector) waitsFor(pause time.Duration) {
	if d.since.IsZero() {
		d.since = time.Now()
	}
	d.waited += pause
	if d.settled.IsZero() && d.waited >= kernelSettleTime {
		d.settled = time.Now()
	}
}

// isCertain reports whether the client is deadlocked. share is the fraction of the backlog pool that the client holds,
// and lastRead is when its socket last accepted replies. A client that has read while it could not send must read and
// write concurrently, so it never counts as deadlocked.
func (d *deadlockDetector) isCertain(lastRead time.Time, share float64) bool {
	if !d.settled.IsZero() && lastRead.After(d.settled) {
		return false
	}
	timeout := deadlockTimeout - time.Duration(share*float64(deadlockTimeout/8))
	return min(time.Since(d.since), time.Since(lastRead)) > timeout
}

// closeDeadlocked closes the connection of a deadlocked client, and reports whether it did. It leaves the connection
// open if the closing of another one has just made room in the backlog pool.
func (a *readAhead) closeDeadlocked() bool {
	account := &a.sock.account
	limit, held, total := account.Limit(), account.Held(), a.env.backlogs.Used()
	if !*a.authenticated {
		limit = backlog.Guaranteed
	} else if closed := account.CloseIfFull(); !closed {
		return false
	}
	a.env.stats.outputLimit.Add(1)
	a.env.limitedLog.Warn("closing a client that exceeds the pipeline backlog limit; it must read replies before it sends more",
		"client", a.sock.address(), "limit-bytes", limit, "client-bytes", held, "all-clients-bytes", total, "authenticated", *a.authenticated)
	a.sock.abort()
	a.drop()
	return true
}
