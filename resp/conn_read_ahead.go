package resp

import (
	"errors"
	"os"
	"slices"
	"time"

	"holdfast/resp/internal/backlog"
)

// readAhead keeps reading from a client while its connection waits, and holds that input until it can run.
//
// Many clients write a whole pipeline before they read a reply. If the server stopped reading while its replies were
// unread, both sides would wait for each other. Redis avoids that by buffering replies without a limit, but a million
// GETs of 500 bytes have 500 MB of replies and only 60 MB of commands, while a million SETs are the other way round. So
// once the socket accepts no more replies, a connection buffers whichever is smaller, the replies or the commands. Both
// count as its backlog, within Config.BacklogBytes.
//
//  1. Commands keep running while their replies take no more bytes than the commands themselves, and the replies are
//     queued. Beyond that, the connection waits for the client to read, and holds further input unparsed. A backlog is
//     thus hardly larger than the pipeline.
//  2. The limit on a client's held input grows with the time since the client last read (backlogRate). A client that
//     reads as it writes therefore takes little memory: the rest of its input stays in the kernel, which slows it down.
//  3. When the backlog has no room, nothing more is read or run. A client that then has more to send and reads nothing
//     is deadlocked, and is closed after deadlockTimeout. Otherwise it would keep memory that other clients need. A
//     client that reads meanwhile, or has sent everything, is subject only to Config.OutputTimeout.
//  4. One goroutine reads from the socket at a time: the connection's own, or the one that readAhead.start runs during
//     a wait. Otherwise the input could get out of order.
//
// TestDifferentialPipelining and TestSlowReaderKeepsOutputTimeout guard this.
type readAhead struct {
	env           *environment
	sock          *socket
	authenticated *bool // points to login.authenticated; only a client that has logged in gets more than backlog.Guaranteed

	input    backlog.Queue
	arrivals []arrival // divides the field input into consecutive runs of bytes, each with its arrival time

	running  bool             // true from a call of readAhead.start until the stop function that it returned is called
	consumed int              // bytes that readAhead.read has returned since the last call of readAhead.sent
	excess   int              // number of bytes by which the queued replies are longer than their commands
	deadlock deadlockDetector // detects a deadlocked client; reset when a read finds neither held input nor queued replies
}

// arrival is a run of held input that arrived at about the same time.
type arrival struct {
	bytes int
	at    time.Time // earliest possible arrival time; zero if the input's wait does not count against the commit timeout
}

const (
	// backlogRate, in bytes per millisecond, is how fast the limit on a client's held input grows while the client
	// reads nothing.
	backlogRate = 256 << 10

	// inputPerExcess is how many bytes of held input allow the queued replies to exceed their commands by one byte.
	// Without that allowance, a few long replies at the start of a pipeline would make the connection hold all the
	// writes behind them.
	inputPerExcess = 32

	// stalledBuffers is the size of a busy connection's input and output buffers, in bytes. An agent counts it towards
	// a client's backlog memory while it waits for that client to read replies: see readAhead.sent.
	stalledBuffers = freeBuffer + 2*outputChunk

	maxRoomPoll = 50 * time.Millisecond // the longest pause between two checks for room in the backlog
	minReadSize = 512                   // initial read buffer of readAhead.run, in bytes; most clients that wait send nothing
	maxReadSize = 16 << 10              // size in bytes up to which readAhead.run doubles its read buffer
)

// read returns held input if there is any, and otherwise reads from the socket. arrived is the arrival time that
// readAhead.hold has recorded for the input, or zero.
func (a *readAhead) read(buf []byte) (n int, arrived time.Time, err error) {
	if a.input.Len() == 0 {
		n, err = a.sock.read(buf)
		if !a.deadlock.since.IsZero() && a.sock.sender.Drained() == nil {
			a.deadlock = deadlockDetector{}
		}
		a.consumed += n
		return n, time.Time{}, err
	}
	first := &a.arrivals[0]
	arrived = first.at
	n = copy(buf[:min(len(buf), first.bytes)], a.input.Front())
	a.input.Discard(n)
	a.consumed += n
	first.bytes -= n
	if first.bytes == 0 {
		a.arrivals = slices.Delete(a.arrivals, 0, 1)
	}
	return n, arrived, nil
}

// hold keeps a copy of input for a later read, with at as its arrival time. If at is within precision of the last
// recorded arrival time, the input is recorded under that time instead.
func (a *readAhead) hold(input []byte, at time.Time, precision time.Duration) {
	last := len(a.arrivals) - 1
	if last < 0 || at.Sub(a.arrivals[last].at).Abs() > precision {
		a.arrivals = append(a.arrivals, arrival{at: at})
		last++
	}
	a.arrivals[last].bytes += len(input)
	a.input.Append(input)
}

// drop frees the held input of a connection that ends. It does not leave that to the garbage collector, because stopped
// timers keep a closed connection reachable for a while, whereas its share of Config.BacklogBytes goes to other
// connections at once.
func (a *readAhead) drop() {
	a.input.Clear()
	a.arrivals = nil
}

// receive reads from the socket during a wait. If the read deadline expires, it clears the deadline and returns no
// error, because the idle timeout does not apply to a wait. socket.interruptRead uses such a deadline too, so the
// caller has to check whether the wait is over before it calls again.
func (a *readAhead) receive(buf []byte) (int, error) {
	n, err := a.sock.read(buf)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		a.sock.nc.SetReadDeadline(time.Time{})
		return n, nil
	}
	return n, err
}

// sent must be called after each write of replies, with their length in bytes. If the client is behind in reading, sent
// blocks and reads ahead until the connection may produce more replies.
func (a *readAhead) sent(bytes int) {
	consumed := a.consumed
	a.consumed = 0
	drained := a.sock.sender.Drained()
	if drained == nil {
		a.excess = 0
		return
	}
	a.excess = max(a.excess+bytes-consumed, 0)
	if a.mayQueueReplies() {
		return
	}
	if a.env.admission != nil { // an agent has little memory, so it counts a stalled client's buffers as backlog too
		a.sock.account.Charge(stalledBuffers)
		defer a.sock.account.Charge(-stalledBuffers)
	}
	mayQueue := make(chan struct{})
	stop := a.start(a.mayQueueReplies, func(err error) {
		if err == nil {
			close(mayQueue)
		}
	})
	select {
	case <-drained:
	case <-mayQueue:
	}
	stop()
}

func (a *readAhead) mayQueueReplies() bool {
	return a.excess <= a.input.Len()/inputPerExcess && a.hasRoom()
}

func (a *readAhead) hasRoom() bool {
	return a.sock.account.HasRoom() && (*a.authenticated || a.sock.account.Held() < backlog.Guaranteed)
}

// during calls wait, a function that blocks until the client has read some output, and reads ahead meanwhile.
func (a *readAhead) during(wait func()) {
	if !a.running { // for a blocked client, watchForEnd is already reading ahead
		stop := a.start(never, func(error) {})
		defer stop()
	}
	wait()
}

func never() bool { return false }

// start reads ahead in another goroutine until stop is called, which has to happen before the connection reads again.
// If the callback enough returns true or reading fails first, that goroutine calls the callback ended, with nil or the
// error.
func (a *readAhead) start(enough func() bool, ended func(error)) (stop func()) {
	over := make(chan struct{})
	done := make(chan struct{})
	a.running = true
	go func() {
		defer close(done)
		if err := a.run(over, enough); err != errWoken {
			ended(err)
		}
	}()
	return func() {
		close(over)
		a.sock.interruptRead(done)
		a.running = false
	}
}

// run reads ahead until the callback enough returns true. It returns errWoken once the channel over is closed.
func (a *readAhead) run(over <-chan struct{}, enough func() bool) error {
	begun := time.Now()
	buf := make([]byte, minReadSize)
	for !enough() {
		select {
		case <-over:
			return errWoken
		default:
		}
		stalled := a.stalledSince(begun)
		allowance := backlog.Guaranteed + int(time.Since(stalled).Milliseconds())*backlogRate
		if a.input.Len() >= allowance || !a.hasRoom() {
			if err := a.pause(over, stalled); err != nil {
				return err
			}
			continue
		}
		n, err := a.receive(buf)
		if n > 0 {
			a.hold(buf[:n], time.Time{}, 0)
		}
		if err != nil {
			return err
		}
		if n == len(buf) && n < maxReadSize {
			buf = make([]byte, 2*n)
		}
	}
	return nil
}

// stalledSince returns the time since which the connection has made no progress. If replies are queued, that is when
// the client last read. Otherwise it is begun, the time at which the connection began to wait.
func (a *readAhead) stalledSince(begun time.Time) time.Time {
	if a.sock.sender.Drained() == nil {
		return begun
	}
	return a.sock.sender.Progress()
}

// pause sleeps briefly while the backlog may not grow, and wakes early if the channel over is closed. It returns an
// error if the connection is broken, or if it has found the client deadlocked and closed the connection.
func (a *readAhead) pause(over <-chan struct{}, stalled time.Time) error {
	if a.sock.isBroken() {
		return errGone
	}
	pause := min(time.Millisecond+time.Since(stalled)/8, maxRoomPoll)
	if cannotSend := !a.hasRoom() && a.sock.hasInput(); cannotSend {
		a.deadlock.waitsFor(pause)
		if a.deadlock.isCertain(stalled, a.sock.account.Share()) && a.closeDeadlocked() {
			return errDeadlocked
		}
	}
	select {
	case <-over:
	case <-time.After(pause):
	}
	return nil
}
