// Package respconn is the client side of a RESP connection, for callers that need replies as raw bytes. Agents need
// that to pass replies on. So do readers of the RDB file that answers SYNC, which unlike a bulk string has no final
// CRLF. All other code uses redigo, which decodes replies.
package respconn

import (
	"bufio"
	"errors"
	"io"
	"slices"

	"github.com/tidwall/redcon"

	"holdfast/fsm"
)

// ErrMalformed means that the peer does not speak RESP. The connection is unusable afterwards.
var ErrMalformed = errors.New("the reply is not in the Redis protocol: is this a client port?")

// Conn sends commands and receives replies. One goroutine may send while another receives. The caller sets deadlines on the
// underlying connection, and closes it.
type Conn struct {
	w   io.Writer
	in  *bufio.Reader
	out []byte
}

// New returns a Conn that speaks over rw.
func New(rw io.ReadWriter) *Conn { return &Conn{w: rw, in: bufio.NewReaderSize(rw, 16<<10)} }

// Add buffers a command, which the next Flush sends.
func (c *Conn) Add(args ...[]byte) {
	c.out = redcon.AppendArray(c.out, len(args))
	for _, arg := range args {
		c.out = redcon.AppendBulk(c.out, arg)
	}
}

// AddWords buffers a command like Add, but takes its arguments as strings.
func (c *Conn) AddWords(words ...string) { c.Add(Args(words...)...) }

// Args converts strings to the byte slices that Add takes as a command's arguments.
func Args(words ...string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

// Auth returns the AUTH command for a user and password. If user is "", it has the one-argument form that servers
// before Redis 6 understand too.
func Auth(user, password string) []string {
	if user == "" {
		return []string{"AUTH", password}
	}
	return []string{"AUTH", user, password}
}

// Flush sends the commands that Add has buffered.
func (c *Conn) Flush() error {
	_, err := c.w.Write(c.out)
	c.out = c.out[:0]
	if cap(c.out) > 1<<20 {
		c.out = nil
	}
	return err
}

// Do sends one command and returns its reply, which may be an error reply.
func (c *Conn) Do(words ...string) (fsm.Reply, error) {
	c.AddWords(words...)
	if err := c.Flush(); err != nil {
		return nil, err
	}
	return c.Receive()
}

// Line returns the next line including its terminator, valid until the next read. It skips bare newlines, which a
// server sends as a keepalive while it prepares a reply.
func (c *Conn) Line() ([]byte, error) {
	for {
		line, err := c.in.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			line = slices.Clone(line)
			var rest []byte
			rest, err = c.in.ReadBytes('\n')
			line = append(line, rest...)
		}
		if err != nil || len(line) > 1 {
			return line, err
		}
	}
}

// Read reads raw bytes, such as the file that follows the reply to SYNC.
func (c *Conn) Read(p []byte) (int, error) { return c.in.Read(p) }

// trustedBytes is the most memory that is allocated for a reply's announced length before any of its bytes have
// arrived.
const trustedBytes = 1 << 20

// Receive returns the bytes of the next reply, which belong to the caller.
func (c *Conn) Receive() (fsm.Reply, error) {
	var reply []byte
	for left := 1; left > 0; left-- {
		header, err := c.Line()
		if err != nil {
			return nil, err
		}
		payload, elements, ok := parseHeader(header)
		if !ok {
			return nil, ErrMalformed
		}
		reply = slices.Grow(reply, len(header)+min(payload, trustedBytes))
		reply = append(reply, header...)
		for payload > 0 {
			at, n := len(reply), min(payload, max(len(reply), trustedBytes))
			reply = slices.Grow(reply, n)[:at+n]
			if _, err := io.ReadFull(c.in, reply[at:]); err != nil {
				return nil, err
			}
			payload -= n
		}
		left += elements
	}
	return reply, nil
}
