package resp

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"holdfast/resp/internal/backlog"
	"holdfast/resp/internal/fairqueue"
)

// waits bounds how long a client of an agent waits for the nodes. A command has Config.CommitTimeout from its arrival,
// however many steps it takes and however many commands before it time out. Its wait also ends when the connection
// breaks. If the client only closes its sending side, a write that has not been sent is dropped, but other waits
// continue, because the client may have left or may still be reading.
//
// Almost all waits are short, and cost only a timer. A wait that outlasts the grace period starts watching the
// connection, and holds the input that arrives, with its arrival time.
type waits struct {
	env     *environment
	sock    *socket
	profile *profile
	ahead   *readAhead
	bounded bool // the Store enforces deadlines itself, as at a node, so this type handles only waits of the kind forEver

	ctx    context.Context // context of the current and later waits; it is replaced only after it has been cancelled
	cancel context.CancelCauseFunc
	timer  *time.Timer // runs waits.watch after the grace period; nil before the first wait

	kind     waitKind
	begun    time.Time
	deadline time.Time     // when the current wait times out; zero if it has no deadline
	spent    time.Duration // how much of its commit timeout the next command has already used
	timed    atomic.Bool   // a wait with a deadline is in progress
	followed bool          // the input buffer has more bytes behind the current command

	over    chan struct{} // waits.end sends on this channel to stop the goroutine of waits.watch
	watched chan struct{} // waits.watch sends on this channel when it returns
	expiry  *time.Timer   // cancels the wait at its deadline; nil unless watch has started the timer
}

// maxAhead and allAhead limit, in bytes, the input that is read ahead during waits for the nodes; maxAhead applies to
// one connection. Further input stays in the kernel, and counts as arriving later.
const (
	maxAhead = 256 << 10
	// allAhead is the total size of all connections' backlogs, in bytes, from which a connection that waits for the
	// nodes stops reading ahead once it holds backlog.Guaranteed bytes of input.
	allAhead = 16 << 20
)

// brokenCheckInterval is how often a wait that has stopped reading ahead checks whether the connection has broken.
const brokenCheckInterval = 250 * time.Millisecond

// waitKind says how a wait for the nodes counts against a command's commit timeout, and what ends it.
type waitKind int

const (
	forReply waitKind = iota // the command's last wait: it has its reply afterwards
	// forWrite is like forReply, but the end of the client's input cancels the wait with io.EOF, at which the outbox
	// drops the requests that it has not sent.
	forWrite
	forStep // an intermediate wait: the command continues with the time that is left
	forEver // a wait without a deadline, as in WAIT
)

// grace returns the grace period: how long a wait lasts before waits.watch begins to look for a disconnect. The period
// covers a failover, so that even then the command of a client that sends it and disconnects is run, as in Redis.
func (w *waits) grace() time.Duration { return min(time.Second, w.env.cfg.CommitTimeout/10) }

// begin starts a wait, and returns the context for the call of the Store. The caller must call end with the same kind
// afterwards.
func (w *waits) begin(kind waitKind) context.Context {
	if w.bounded && kind != forEver {
		return w.sock.ctx
	}
	if w.ctx == nil || w.ctx.Err() != nil {
		w.ctx, w.cancel = context.WithCancelCause(w.sock.ctx)
	}
	w.kind = kind
	w.begun, w.deadline = time.Now(), time.Time{}
	first := w.grace()
	if kind != forEver {
		left := w.env.cfg.CommitTimeout - w.spent
		w.deadline = w.begun.Add(left)
		first = min(first, left)
		w.timed.Store(true)
	}
	if first <= 0 {
		w.cancel(context.DeadlineExceeded)
	}
	if w.timer == nil {
		w.over = make(chan struct{}, 1)
		w.watched = make(chan struct{}, 1)
		w.timer = time.AfterFunc(first, w.watch)
	} else {
		w.timer.Reset(first)
	}
	return w.ctx
}

// end finishes the wait that begin has started: it stops the watching of the connection, and accounts for the time
// spent.
func (w *waits) end(kind waitKind) {
	if w.bounded && kind != forEver {
		return
	}
	if !w.timer.Stop() {
		w.over <- struct{}{}
		w.sock.interruptRead(w.watched)
		select {
		case <-w.over:
		default:
		}
		if w.expiry != nil && !w.expiry.Stop() {
			// The expiry timer has fired, and must not cancel the next wait. Cancelling now makes begin use a new
			// context.
			w.cancel(context.DeadlineExceeded)
		}
		w.expiry = nil
		if errors.Is(context.Cause(w.ctx), errGone) {
			w.sock.closeAfterReply()
		}
	}
	w.timed.Store(false)
	w.spent += time.Since(w.begun)
	answeredInTime := kind != forStep && !w.isLate()
	if kind == forEver || answeredInTime {
		w.restart() // the nodes are answering, so the next command gets its whole commit timeout
	}
}

// free drops what the next wait can create again. No wait may be in progress.
func (w *waits) free() {
	if w.cancel != nil {
		w.cancel(nil)
	}
	w.ctx, w.cancel, w.timer = nil, nil, nil
	w.over, w.watched = nil, nil
}

// take waits until it has acquired the given cost from a budget, a weighted semaphore that limits the work which an
// agent admits. It returns false, and has acquired nothing, if the commit timeout expires or the client has
// disconnected.
func (w *waits) take(budget *fairqueue.Budget, cost int, kind waitKind) bool {
	w.env.limitedLog.Info("throttling clients: they send more than the cluster takes", "client", w.sock.nc.RemoteAddr())
	taken := budget.Take(w.begin(kind), cost)
	w.end(kind)
	if w.sock.isReset() {
		w.sock.closeAfterReply()
	}
	if taken && w.sock.isClosing() {
		budget.Give(cost)
		return false
	}
	return taken
}

// isLate reports whether the next command has used up its whole commit timeout while it waited behind others.
func (w *waits) isLate() bool { return w.spent >= w.env.cfg.CommitTimeout }

// restart gives the next command its whole commit timeout.
func (w *waits) restart() { w.spent = 0 }

// watch runs in its own goroutine once a wait has outlasted the grace period. It reads ahead, and cancels the wait at
// its deadline or when the client disconnects.
func (w *waits) watch() {
	defer func() { w.watched <- struct{}{} }()
	if cancel := w.cancel; !w.deadline.IsZero() {
		w.expiry = time.AfterFunc(time.Until(w.deadline), func() { cancel(context.DeadlineExceeded) })
	}
	err := w.readAhead()
	if isEndOfInput(err) && w.kind == forWrite && !w.sock.isBroken() {
		w.cancel(io.EOF)
		return
	}
	mayStillRead := err == nil || isEndOfInput(err) && !w.endsWithInput()
	for mayStillRead && !w.sock.isBroken() {
		select {
		case <-w.over:
			return
		case <-time.After(brokenCheckInterval):
		}
	}
	w.cancel(errGone)
}

// endsWithInput reports whether a client that closes its sending side during the current wait counts as disconnected.
// As in Redis, that is so in a WAIT or WAITAOF, which may never end. It is also so during a login that no command
// follows, because clients that retry in an outage would otherwise pile up connections to the nodes.
func (w *waits) endsWithInput() bool {
	switch w.profile.lastName() {
	case "wait", "waitaof":
		return w.deadline.IsZero()
	case "auth", "hello":
		return !w.followed && w.ahead.input.Len() == 0
	}
	return false
}

// readAhead reads and holds the client's input until the wait is over, there is no room, or a read fails.
func (w *waits) readAhead() error {
	buf := make([]byte, firstBuffer)
	for len(w.over) == 0 && w.hasRoom() {
		n, err := w.ahead.receive(buf)
		if n > 0 { // backdate the input, which may have arrived at any time during the grace period
			w.ahead.hold(buf[:n], time.Now().Add(-w.grace()), w.grace())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *waits) hasRoom() bool {
	held := w.ahead.input.Len()
	return held < backlog.Guaranteed || held < maxAhead && w.env.backlogs.Used() < allAhead
}

// read reads from the client, beginning with held input, and updates waits.spent. For input that was held behind a
// command that timed out, the commit timeout counts from the input's arrival. Other input gets the whole timeout.
func (w *waits) read(buf []byte) (int, error) {
	n, arrived, err := w.ahead.read(buf)
	if arrived.IsZero() {
		w.spent = 0
	} else if w.spent > 0 {
		w.spent = time.Since(arrived)
	}
	return n, err
}
