package resp

import (
	"errors"
	"time"

	"holdfast/resp/internal/backlog"
)

// deadlockDetector tells a deadlocked client from a slow reader, once the client has more to send than its backlog can hold. A
// deadlocked client is stuck in a write, so it reads nothing. The server sees a read only as its socket accepting more replies.
type deadlockDetector struct {
	since   time.Time     // when the client first had to wait for room
	waited  time.Duration // the sum of its waits as they were planned, which a busy processor does not inflate
	settled time.Time     // when waited reached kernelSettleTime
}

const (
	// deadlockTimeout is how long a client may wait for room without reading. The largest backlogs get up to an eighth less, so that
	// they are closed first, and the others can use their memory.
	deadlockTimeout = 4 * time.Second

	// kernelSettleTime is how long the buffers of a full socket may still grow, which looks as if the client were reading.
	kernelSettleTime = 2 * time.Second
)

var errDeadlocked = errors.New("resp: the client's backlog is full")

// waitsFor records that the client has to wait for room for this long.
func (d *deadlockDetector) waitsFor(pause time.Duration) {
	if d.since.IsZero() {
		d.since = time.Now()
	}
	d.waited += pause
	if d.settled.IsZero() && d.waited >= kernelSettleTime {
		d.settled = time.Now()
	}
}

// isCertain reports whether a client that holds this fraction of the pool is deadlocked. lastRead is when its socket last accepted
// replies. A client that has read while it could not send has a separate reader, so it is never deadlocked.
func (d *deadlockDetector) isCertain(lastRead time.Time, share float64) bool {
	if !d.settled.IsZero() && lastRead.After(d.settled) {
		return false
	}
	timeout := deadlockTimeout - time.Duration(share*float64(deadlockTimeout/8))
	return min(time.Since(d.since), time.Since(lastRead)) > timeout
}

// closeDeadlocked closes the connection, unless the closing of another one has just made room for it.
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
