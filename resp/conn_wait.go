package resp

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"time"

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

	ahead      []arrival // what watch has read, and read has yet to return
	aheadBytes int       // the length of all input in ahead
}

type arrival struct {
	input []byte
	at    time.Time // at the earliest
}

// These limit the input that waits keep. The rest stays with the kernel, and counts as arriving later.
const (
	maxAhead   = 256 << 10
	allAhead   = 16 << 20 // of all connections, after which each keeps only leastAhead
	leastAhead = 8 << 10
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
		return !w.followed && w.aheadBytes == 0
	}
	return false
}

// readAhead keeps input until the wait is over, there is no room, or a read fails.
func (w *waits) readAhead() error {
	buf := make([]byte, firstBuffer)
	for len(w.over) == 0 && w.hasRoom() {
		n, err := w.sock.nc.Read(buf)
		if n > 0 {
			w.keep(buf[:n], w.grace())
		}
		if errors.Is(err, os.ErrDeadlineExceeded) { // that of end, or one for silent clients, which does not count here
			w.sock.nc.SetReadDeadline(time.Time{})
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (w *waits) hasRoom() bool {
	return w.aheadBytes < leastAhead || w.aheadBytes < maxAhead && w.env.readAhead.Load() < allAhead
}

// release gives back the room of input that will not be read.
func (w *waits) release() { w.env.readAhead.Add(int64(-w.aheadBytes)) }

// keep adds input that may have been there for as long as grace. What comes within that time stays together.
func (w *waits) keep(input []byte, grace time.Duration) {
	at := time.Now().Add(-grace)
	if n := len(w.ahead); n == 0 || at.Sub(w.ahead[n-1].at) > grace {
		w.ahead = append(w.ahead, arrival{at: at})
	}
	last := &w.ahead[len(w.ahead)-1]
	last.input = append(last.input, input...)
	w.aheadBytes += len(input)
	w.env.readAhead.Add(int64(len(input)))
}

// read reads from the client, beginning with what watch has kept.
func (w *waits) read(buf []byte) (int, error) {
	if len(w.ahead) == 0 {
		w.spent = 0
		return w.sock.nc.Read(buf)
	}
	first := &w.ahead[0]
	if w.spent > 0 {
		w.spent = time.Since(first.at)
	}
	n := copy(buf, first.input)
	w.aheadBytes -= n
	w.env.readAhead.Add(int64(-n))
	first.input = first.input[n:]
	if len(first.input) == 0 {
		w.ahead = slices.Delete(w.ahead, 0, 1)
	}
	return n, nil
}
