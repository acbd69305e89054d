package resp

import (
	"context"
	"errors"
	"math/bits"
	"os"
	"slices"
	"sync"
	"time"

	"holdfast/resp/internal/backlog"
	"holdfast/resp/internal/proto"
)

const (
	firstBuffer = 4 << 10  // initial size of an input buffer, in bytes; most commands are short
	freeBuffer  = 64 << 10 // bytes of buffers that a connection may have without accounting; more count against Config.InflightBytes
	minProgress = 1 << 20  // bytes of a long command that must arrive within each Config.StallTimeout
)

// input reads and parses a client's commands, and accounts for the memory that they take. It never writes to the
// client, so the caller has to send any proto.Error that it returns. One goroutine uses it at a time.
type input struct {
	env        *environment
	sock       *socket
	waits      *waits // all socket reads go through waits.read, which first returns the input that was read ahead
	ahead      *readAhead
	throttle   *throttle
	largeInput *largeInput

	parser proto.Parser
	buf    []byte   // nil while the connection is parked
	first  [1]byte  // takes the place of buf then
	r, w   int      // buf[r:w] has been read and not parsed yet
	full   bool     // the last read filled buf, so there is probably more to read
	args   [][]byte // the arguments that next has returned since the last forgetArgs

	reserved  int64     // bytes taken from env.commandMemory; 0 while buf and the parser fit into freeBuffer
	stallBy   time.Time // deadline for the next minProgress bytes of a long command; zero if none is set
	stallFrom int       // the value of w when stallBy was set

	blockedBytes int64  // bytes taken from env.heldQuota; 0 unless the client is blocked
	blockedUser  string // the user to whom blockedBytes are charged
}

// fill waits for input and reads some of it into buf, which invalidates all arguments that next has returned. silence
// is the idle timeout; 0 means none.
func (in *input) fill(authenticated bool, silence time.Duration) error {
	if in.r > 0 {
		copy(in.buf, in.buf[in.r:in.w])
		in.r, in.w = 0, in.w-in.r
		in.stallBy = time.Time{} // a command was completed, so the next one gets a new stall deadline
	}
	if err := in.makeRoom(authenticated); err != nil {
		return err
	}
	if err := in.sock.setReadDeadline(in.deadline(silence)); err != nil {
		return err
	}
	return in.read()
}

// read is the part of fill that reads into the free end of buf, under the deadline that is set.
func (in *input) read() error {
	room := in.buf[in.w:]
	if in.env.admission != nil {
		// At an agent, limit each read, so that little input follows a large command in the buffer and input.shrink can
		// free that buffer.
		room = room[:min(len(room), freeBuffer)]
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

// awaitFirstByte waits for input after free, and only then takes a buffer, which has the byte unless there is an error.
func (in *input) awaitFirstByte(silence time.Duration) error {
	n, err := 0, in.sock.setReadDeadline(in.deadline(silence))
	if err == nil {
		n, err = in.sock.readUntilWoken(in.sock.read, in.first[:])
	}
	in.buf = takeBuffer()
	in.w = copy(in.buf, in.first[:n])
	in.env.stats.input.Add(int64(n))
	return err
}

// firstBuffers pools the input buffers of parked connections.
var firstBuffers = sync.Pool{New: func() any { return new([firstBuffer]byte) }}

func takeBuffer() []byte { return firstBuffers.Get().(*[firstBuffer]byte)[:] }

// free drops all input, and returns its memory.
func (in *input) free() {
	if len(in.buf) == firstBuffer {
		firstBuffers.Put((*[firstBuffer]byte)(in.buf))
	}
	in.buf, in.args = nil, nil
	in.r, in.w, in.full = 0, 0, false
	in.parser = proto.Parser{}
	in.stallBy = time.Time{}
	in.release()
}

// deadline returns the deadline of the next socket read, or zero for none. Usually that is now plus silence, the idle
// timeout. While the client holds memory for a long command, the deadline is instead the time by which the command has
// to make progress: see Config.StallTimeout.
func (in *input) deadline(silence time.Duration) time.Time {
	if in.reserved > 0 {
		if in.stallBy.IsZero() || in.w-in.stallFrom >= minProgress {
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

// followLimits gives the parser the current limits. On an agent's connection an argument may be as long as a whole
// command, because one argument carries the commands of several clients.
func (in *input) followLimits(fromAgent bool) {
	set := in.env.settings.Load()
	in.parser.MaxBulk, in.parser.MaxArgs, in.parser.MaxInline = set.maxBulk, set.maxArguments, set.maxInline
	if fromAgent {
		in.parser.MaxBulk = set.queryBuffer
	}
}

// next parses the next buffered command. Its arguments are valid until forgetArgs or fill. size is the command's length
// in the input, or 0 if no complete command has arrived. An empty line has a size, but no arguments.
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

// forgetArgs invalidates the arguments that next has returned, so that their slice can be reused. It clears them,
// because they would keep an earlier input buffer alive.
func (in *input) forgetArgs() {
	clear(in.args)
	in.args = in.args[:0]
}

// shrink calls forgetArgs and frees spare memory, for a connection that may now become idle. At an agent it also
// replaces a buffer that has grown for a large command, so that the next large command again has to wait for its turn
// to be read: see largeInput.
func (in *input) shrink() {
	in.forgetArgs()
	if cap(in.args) > 4096 {
		in.args = nil
	}
	switch {
	case in.r == 0: // no command was completed, so the buffer is still needed
	case len(in.buf) <= freeBuffer:
		in.release() // with a small buffer, only the parser's memory can have been reserved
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

// unread returns a copy of all input that has been taken from the socket and not parsed, including what was read ahead.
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
		in.largeInput.grow(max(size, in.expected()))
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
		return 2 * argument // the buffer grows by doubling, so it may reach twice the argument's length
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
	if err := in.env.commandMemory.Acquire(ctx, more); err != nil {
		return err
	}
	in.reserved += more
	in.stallBy = time.Time{} // restart the stall deadline, because the wait for memory was not the client's fault
	return nil
}

// release returns the memory that reserve has taken.
func (in *input) release() {
	if in.reserved > 0 {
		in.env.commandMemory.Release(in.reserved)
		in.reserved = 0
	}
}

const (
	lingerPause = 200 * time.Millisecond
	maxLinger   = 5 * time.Second
)

// linger lets the client read the last reply before the connection is closed. If a socket is closed while it has unread
// input, the kernel sends a reset, which can reach the client before the reply. linger therefore closes only the
// sending side, and discards input until the client has received everything and has been silent for lingerPause, or
// until limit has passed. That lets the client finish sending a pipeline or an oversized command whose replies it has
// yet to read. A client that has not authenticated may send only 1 MiB.
func (in *input) linger(authenticated bool, limit time.Duration) {
	in.sock.lingering.Store(true)
	if secure, ok := in.sock.nc.(interface{ CloseWrite() error }); ok && in.sock.nc != in.sock.raw {
		secure.CloseWrite()
	}
	half, ok := in.sock.raw.(interface{ CloseWrite() error })
	if !ok {
		return
	}
	if in.sock.sender.Drained() == nil && half.CloseWrite() != nil {
		// Give up, because closing the socket's sending side has failed. The sending side is left open while output is
		// queued, because that output may be the closing alert of TLS.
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
