package resp

import (
	"context"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"
)

// block charges a user for a command of so many bytes while its client is blocked, until unblock. It returns false if the user has
// no room for it.
func (in *input) block(user string, bytes int64) bool {
	in.keptFor = user
	return in.keep(max(bytes, in.reserved))
}

func (in *input) keep(bytes int64) bool {
	if !in.env.kept.take(in.keptFor, bytes, in.env.cfg.InflightBytes/2) {
		return false
	}
	in.kept += bytes
	return true
}

func (in *input) unblock() {
	in.env.kept.give(in.keptFor, in.kept)
	in.kept = 0
}

// watchForEnd calls end if the client closes the connection, with io.EOF itself if it may still read. What the client sends is
// kept. It has to be stopped before the connection is used again.
func (in *input) watchForEnd(end context.CancelCauseFunc) (stop func()) {
	done := make(chan struct{})
	var stopped atomic.Bool
	if in.env.stopping.Load() { // an earlier command may have removed the deadline that Shutdown has set
		in.sock.nc.SetReadDeadline(time.Now().Add(lastCommandWait))
	}
	go func() {
		defer close(done)
		for {
			if !in.makeRoomWaiting() {
				end(errGone)
				return
			}
			n, err := in.waits.read(in.buf[in.w:])
			in.w += n
			if errors.Is(err, os.ErrDeadlineExceeded) { // usually one for silent clients, which does not count here
				in.sock.nc.SetReadDeadline(time.Time{})
				if stopped.Load() {
					return
				}
				err = nil
			}
			if isEndOfInput(err) && !in.sock.isBroken() {
				end(io.EOF)
				return
			}
			if err != nil || in.env.stopping.Load() {
				end(errGone)
				return
			}
		}
	}()
	return func() {
		stopped.Store(true)
		in.sock.interruptRead(done)
	}
}

// makeRoomWaiting is like makeRoom, for a client that waits. It returns false if there is no room, or if the client has sent too
// much.
func (in *input) makeRoomWaiting() bool {
	if in.w < len(in.buf) {
		return true
	}
	size := min(2*len(in.buf), int(in.env.settings.Load().queryBuffer))
	if in.w >= size {
		return false
	}
	if more := int64(size+in.parser.Buffered()) - freeBuffer - in.reserved; more > 0 {
		if !in.keep(more) {
			return false
		}
		if !in.env.inflight.TryAcquire(more) {
			return false
		}
		in.reserved += more
	}
	grown := make([]byte, size) // the command that waits still uses the old one
	copy(grown, in.buf)
	in.buf = grown
	return true
}
