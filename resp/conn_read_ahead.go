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
// Many clients write a whole pipeline before they read a reply. If the server stopped reading while its replies were unread, both
// sides would wait for each other. Redis avoids that by buffering replies without a limit, but a million GETs of 500 bytes have
// 500 MB of replies and only 60 MB of commands, while a million SETs are the other way round. So once the socket accepts no more
// replies, a connection buffers whichever side is smaller. Both count as its backlog, within Config.BacklogBytes.
//
//  1. Commands keep running while their replies are no longer than they are, and the replies are queued. Otherwise the connection
//     waits for the client to read, and holds its further input unparsed. A backlog is thus hardly larger than the pipeline.
//  2. A client's allowance grows with the time since it last read. One that reads as it writes therefore holds little, and the rest of
//     its input stays in the kernel, which slows it down.
//  3. At the limit, nothing more is read or run. A client that then has more to send and reads nothing is deadlocked, so it is
//     closed within 5 s. One that reads meanwhile, or has sent everything, has Config.OutputTimeout.
//  4. One goroutine reads at a time: the connection's, or the one that it has started for a wait.
type readAhead struct {
	env           *environment
	sock          *socket
	authenticated *bool // only a client that has logged in gets a backlog

	input    backlog.Queue
	arrivals []arrival // divide input by the time at which it came

	running  bool             // between start and its stop
	consumed int              // bytes that read has returned since the last call of sent
	excess   int              // by how many bytes the queued replies are longer than their commands
	deadlock deadlockDetector // is reset when input arrives at an empty backlog
}

// arrival is a run of input that came at about the same time.
type arrival struct {
	bytes int
	at    time.Time // at the earliest; zero if the time does not count against the commit timeout
}

const (
	// backlogRate, in bytes per millisecond, is how fast the allowance of a client grows while it reads nothing.
	backlogRate = 256 << 10

	// inputPerExcess is how many bytes of held input allow one byte of excess. Without that, a few long replies at the start of a
	// pipeline would make the connection hold all the writes behind them.
	inputPerExcess = 32

	// stalledBuffers, in bytes, is the size of a busy connection's input and output buffers.
	stalledBuffers = freeBuffer + 2*outputChunk

	maxRoomPoll = 50 * time.Millisecond // the longest pause between two checks for room
	minReadSize = 512                   // bytes; most clients that wait send nothing
	maxReadSize = 16 << 10              // bytes
)

// read reads from the client, beginning with the input that is held. arrived is the time that hold was given for it, or zero.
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

// hold keeps a copy of input for read. Input whose time is within precision of the previous input's shares that time.
func (a *readAhead) hold(input []byte, at time.Time, precision time.Duration) {
	last := len(a.arrivals) - 1
	if last < 0 || at.Sub(a.arrivals[last].at).Abs() > precision {
		a.arrivals = append(a.arrivals, arrival{at: at})
		last++
	}
	a.arrivals[last].bytes += len(input)
	a.input.Append(input)
}

// drop frees the input that is held, which will not run. Stopped timers keep a closed connection reachable for a while, and others
// take its room at once.
func (a *readAhead) drop() {
	a.input.Clear()
	a.arrivals = nil
}

// receive waits for input, or for the read deadline to be set. It returns no error in the second case, because a deadline for silent
// clients does not apply to a wait. The caller has to check whether the wait is over before it calls again.
func (a *readAhead) receive(buf []byte) (int, error) {
	n, err := a.sock.read(buf)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		a.sock.nc.SetReadDeadline(time.Time{})
		return n, nil
	}
	return n, err
}

// sent has to be called after each write of replies, with their length. If the client is behind with its reading, sent reads ahead
// until the connection may produce more replies.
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
	if a.env.admission != nil { // an agent has too little memory to leave out the buffers that stay full meanwhile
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

// during reads ahead while wait runs, which waits for the client to read.
func (a *readAhead) during(wait func()) {
	if !a.running { // a blocked client is being read already
		stop := a.start(never, func(error) {})
		defer stop()
	}
	wait()
}

func never() bool { return false }

// start reads ahead in another goroutine until stop is called, which has to happen before the connection reads again. If enough returns
// true or reading fails first, that goroutine calls ended, with nil or the error.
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

// run reads ahead until enough returns true. It returns errWoken once over is closed.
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

// stalledSince returns when the client last read, if replies are queued. Otherwise it is blocked, and the result is when that began.
func (a *readAhead) stalledSince(begun time.Time) time.Time {
	if a.sock.sender.Drained() == nil {
		return begun
	}
	return a.sock.sender.Progress()
}

// pause waits a moment for room, or until over is closed. It returns an error if the connection is broken, or if it has closed a
// client that is deadlocked.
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
