package resp

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"holdfast/resp/internal/backlog"
	"holdfast/resp/internal/fair"
)

// waits bounds how long a client of an agent waits for the nodes. A command has Config.CommitTimeout from its arrival, however
// many steps it takes and however many commands before it time out. Its wait also ends when the connection breaks. The end of
// the input only drops a write that has not been sent, because the client may have left, or may still read.
//
// Almost all waits are short, and cost only a timer. One that lasts watches the connection, and keeps what arrives with its time.
type waits struct {
	env     *environment
	sock    *socket
	profile *profile
	ahead   *readAhead
	bounded bool // the Store has deadlines of its own, so only waits without one are watched

	ctx    context.Context // of the next wait; it is replaced only after it has ended
	cancel context.CancelCauseFunc
	timer  *time.Timer // starts watch; nil before the first wait

	kind     waitKind
	begun    time.Time
	deadline time.Time     // zero without one
	spent    time.Duration // what the next command has used of its time
	timed    atomic.Bool   // a wait with a deadline is going on
	followed bool          // the input's buffer has more behind the present command

	over    chan struct{} // gets an element when watch has to return
	watched chan struct{} // gets an element when watch returns
	expiry  *time.Timer   // ends the wait at its deadline; nil unless watch has started it
}

// These limit the input that waits keep. The rest stays with the kernel, and counts as arriving later.
const (
	maxAhead = 256 << 10
	allAhead = 16 << 20 // of all connections, after which each keeps only backlog.Guaranteed
)

// probeInterval is how often a wait that reads no further checks whether the connection has broken.
const probeInterval = 250 * time.Millisecond

// waitKind says how a wait counts.
type waitKind int

const (
	forReply waitKind = iota // the command has its reply afterwards
	forWrite                 // likewise, and the end of the input ends the context with io.EOF, at which the outbox keeps only what it has sent
	forStep                  // the command goes on with the time that is left
	forEver                  // the command has no deadline
)

// grace is how long a wait lasts before the connection is watched. Until then, which covers a failover, a client that sends
// a command and leaves is served as by Redis.
func (w *waits) grace() time.Duration { return min(time.Second, w.env.cfg.CommitTimeout/10) }

// begin returns the context for a call of the Store, which end has to follow.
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
		if w.expiry != nil && !w.expiry.Stop() { // it must not end the next wait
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
		w.restart() // the nodes answer, so those behind it have not waited in vain
	}
}

// take waits for a budget. It returns false, and has taken nothing, if the time is up or the client has gone.
func (w *waits) take(budget *fair.Budget, cost int, kind waitKind) bool {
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

// isLate reports whether the next command has spent all its time behind others.
func (w *waits) isLate() bool { return w.spent >= w.env.cfg.CommitTimeout }

// restart gives the next command its whole time.
func (w *waits) restart() { w.spent = 0 }

// watch ends the wait at its deadline, or when the client leaves.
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
		case <-time.After(probeInterval):
		}
	}
	w.cancel(errGone)
}

// endsWithInput reports whether the client counts as gone at the end of its input. As in Redis, that is so for a wait that may never
// end. It is also so for a login that no command follows, or clients that retry in an outage would pile up connections to the nodes.
func (w *waits) endsWithInput() bool {
	switch w.profile.lastName() {
	case "wait", "waitaof":
		return w.deadline.IsZero()
	case "auth", "hello":
		return !w.followed && w.ahead.input.Len() == 0
	}
	return false
}

// readAhead keeps input until the wait is over, there is no room, or a read fails.
func (w *waits) readAhead() error {
	buf := make([]byte, firstBuffer)
	for len(w.over) == 0 && w.hasRoom() {
		n, err := w.ahead.receive(buf)
		if n > 0 { // it may have been there since the wait began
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

// read reads from the client. Input that has waited behind a command that timed out has used up as much of its own time.
func (w *waits) read(buf []byte) (int, error) {
	n, arrived, err := w.ahead.read(buf)
	if arrived.IsZero() {
		w.spent = 0
	} else if w.spent > 0 {
		w.spent = time.Since(arrived)
	}
	return n, err
}
