package resp

import (
	"context"
	"errors"
	"math/bits"
	"os"
	"slices"
	"time"

	"holdfast/resp/internal/backlog"
	"holdfast/resp/internal/proto"
)

const (
	firstBuffer   = 4 << 10  // the first size of an input buffer: most commands are short
	freeBuffer    = 64 << 10 // what a buffer has beyond this counts against Config.InflightBytes
	leastProgress = 1 << 20  // so much of a long command has to arrive within Config.StallTimeout
)

// input reads and parses a client's commands, and accounts for the memory that they take. It never writes: a proto.Error is for
// its caller to send. One goroutine uses it at a time.
type input struct {
	env      *environment
	sock     *socket
	waits    *waits // all reads go through it, because it may have read ahead
	ahead    *readAhead
	throttle *throttle
	intake   *intake

	parser proto.Parser
	buf    []byte
	r, w   int      // buf[r:w] has been read and not parsed yet
	full   bool     // the last read filled buf, so there is probably more to read
	args   [][]byte // holds the arguments that next has returned since forgetArgs

	reserved  int64     // bytes taken from env.inflight; 0 while buf and the parser fit into freeBuffer
	stallBy   time.Time // the deadline for the next leastProgress bytes of a long command; zero if none is set
	stallFrom int       // w when stallBy was set

	kept    int64  // bytes taken from env.kept; 0 unless the client is blocked
	keptFor string // the user whom kept is charged to
}

// fill waits for input and reads some of it, which invalidates all arguments. The client may be silent for as long as silence, or for
// ever if that is 0.
func (in *input) fill(authenticated bool, silence time.Duration) error {
	if in.r > 0 {
		copy(in.buf, in.buf[in.r:in.w])
		in.r, in.w = 0, in.w-in.r
		in.stallBy = time.Time{} // a command was complete
	}
	if err := in.makeRoom(authenticated); err != nil {
		return err
	}
	if err := in.sock.setReadDeadline(in.deadline(silence)); err != nil {
		return err
	}
	room := in.buf[in.w:]
	if in.env.admission != nil {
		room = room[:min(len(room), freeBuffer)] // see rest
	}
	n, err := in.sock.readUntilWoken(in.waits.read, room)
	if err == errWoken {
		return err
	}
	in.w += n
	in.full = in.w == len(in.buf)
	in.throttle.noteRead(n, in.full)
	in.env.stats.input.Add(int64(n))
	in.env.stats.reads.Add(1)
	if n > 0 {
		return nil
	}
	return err
}

// deadline returns when to give up on the next read; zero for never. A client that holds memory for a long command has to make progress.
func (in *input) deadline(silence time.Duration) time.Time {
	if in.reserved > 0 {
		if in.stallBy.IsZero() || in.w-in.stallFrom >= leastProgress {
			in.stallBy = time.Now().Add(in.env.cfg.StallTimeout)
			in.stallFrom = in.w
		}
		return in.stallBy
	}
	if silence > 0 {
		return time.Now().Add(silence)
	}
	return time.Time{}
}

// followLimits gives the parser the present limits. One argument of an agent has the commands of several clients.
func (in *input) followLimits(fromAgent bool) {
	set := in.env.settings.Load()
	in.parser.MaxBulk, in.parser.MaxArgs, in.parser.MaxInline = set.maxBulk, set.maxArguments, set.maxInline
	if fromAgent {
		in.parser.MaxBulk = set.queryBuffer
	}
}

// next parses a command, which is valid until forgetArgs or fill. size is its length in the input, or 0 if no complete one has
// arrived. An empty line has a size, but no arguments.
func (in *input) next(authenticated bool) (args [][]byte, size int, err error) {
	in.parser.Unauthenticated = !authenticated
	first := len(in.args)
	size, all, err := in.parser.Next(in.buf[in.r:in.w], in.args)
	if err != nil || size == 0 {
		return nil, 0, err
	}
	in.r += size
	in.args = all
	in.waits.followed = in.buffered() > 0
	return slices.Clip(all[first:]), size, nil
}

// forgetArgs lets next reuse the memory of the arguments, which would also keep an earlier buffer alive.
func (in *input) forgetArgs() {
	clear(in.args)
	in.args = in.args[:0]
}

// rest is forgetArgs for a connection that may now be idle, and should hold little memory. At an agent, a buffer serves only one
// large command, so that the next one has to pass the intake.
func (in *input) rest() {
	in.forgetArgs()
	if cap(in.args) > 4096 {
		in.args = nil
	}
	switch {
	case in.r == 0: // no command was complete
	case len(in.buf) <= freeBuffer:
		in.release() // of the parser
	case in.env.admission != nil && in.buffered() < freeBuffer:
		small := make([]byte, max(firstBuffer, 1<<bits.Len(uint(in.buffered()))))
		in.w = copy(small, in.buf[in.r:in.w])
		in.r = 0
		in.buf = small
		in.release()
	}
}

// buffered returns how many bytes have been read and not parsed.
func (in *input) buffered() int { return in.w - in.r }

// unread returns a copy of all that has been taken from the socket and not parsed.
func (in *input) unread() []byte {
	return slices.Concat(in.buf[in.r:in.w], in.ahead.input.Bytes())
}

// makeRoom makes sure that buf has room to read into. The buffer grows with the bytes that
// have arrived, never with a length that a client announces.
func (in *input) makeRoom(authenticated bool) error {
	growsForFree := in.full && len(in.buf) < min(freeBuffer, in.throttle.share())
	switch {
	case in.w == 0 && cap(in.buf) > freeBuffer:
		in.release()
		in.buf = make([]byte, firstBuffer)
		return nil
	case !authenticated && in.w >= proto.MaxUnauthenticatedBytes:
		return proto.Error("unauthenticated command length")
	case in.w < len(in.buf) && !growsForFree:
		return nil
	}
	limit := int(in.env.settings.Load().queryBuffer)
	if in.w >= limit {
		in.env.stats.inputLimit.Add(1)
		in.env.limitedLog.Warn("query buffer limit reached", "client", in.sock.nc.RemoteAddr().String(), "bytes", in.w)
		return proto.Error("client query buffer limit reached")
	}
	size := min(2*len(in.buf), max(limit, firstBuffer))
	if size > freeBuffer {
		in.intake.grow(max(size, in.expected()))
	}
	if err := in.reserve(int64(size + in.parser.Buffered())); err != nil {
		return proto.Error("too many large commands in flight")
	}
	grown := make([]byte, size)
	copy(grown, in.buf[:in.w])
	in.buf = grown
	return nil
}

// expected returns how much memory the large command that is arriving will probably take.
func (in *input) expected() int {
	if argument := in.parser.Announced(); argument >= freeBuffer/2 {
		return 2 * argument // the buffer grows by doubling
	}
	return unknownLength
}

// reserve makes sure that n bytes of buffers are accounted for in the memory for large
// commands, Config.InflightBytes. If other connections use all of it, reserve waits up to
// Config.StallTimeout.
func (in *input) reserve(n int64) error {
	more := n - freeBuffer - in.reserved
	if more <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(in.sock.ctx, in.env.cfg.StallTimeout)
	defer cancel()
	if err := in.env.inflight.Acquire(ctx, more); err != nil {
		return err
	}
	in.reserved += more
	in.stallBy = time.Time{} // the client was not to blame for the wait
	return nil
}

// release gives back what reserve has taken.
func (in *input) release() {
	if in.reserved > 0 {
		in.env.inflight.Release(in.reserved)
		in.reserved = 0
	}
}

const (
	lingerPause = 200 * time.Millisecond
	maxLinger   = 5 * time.Second
)

// linger lets the client read the last reply before the connection is closed. If a socket is
// closed while it has unread input, the kernel sends a reset, which can reach the client
// before the reply. So linger closes only the sending side, and discards input until the client
// has received everything and pauses for lingerPause, or for limit in all. That lets it finish the pipeline or the
// oversized command whose replies it has yet to read. A client that has not authenticated may send only 1 MiB.
func (in *input) linger(authenticated bool, limit time.Duration) {
	in.sock.lingering.Store(true)
	if secure, ok := in.sock.nc.(interface{ CloseWrite() error }); ok && in.sock.nc != in.sock.raw {
		secure.CloseWrite()
	}
	half, ok := in.sock.raw.(interface{ CloseWrite() error })
	if !ok {
		return
	}
	if in.sock.sender.Drained() == nil && half.CloseWrite() != nil { // a closing alert of TLS may still be queued
		return
	}
	end := time.Now().Add(limit)
	scratch := in.buf
	if authenticated && len(scratch) < freeBuffer && in.w > in.r {
		scratch = make([]byte, freeBuffer)
	}
	for thrown := 0; thrown < 1<<20 || authenticated; {
		in.sock.nc.SetReadDeadline(time.Now().Add(min(lingerPause, time.Until(end))))
		n, err := in.sock.nc.Read(scratch)
		stillReading := errors.Is(err, os.ErrDeadlineExceeded) && time.Now().Before(end) && backlog.HasUnsent(in.sock.raw)
		if err != nil && !stillReading {
			return
		}
		thrown += n
	}
}
