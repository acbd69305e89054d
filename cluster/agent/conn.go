package agent

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/flow"
	"holdfast/cluster/respconn"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
)

const (
	pulseInterval = 250 * time.Millisecond // at which a node sends a sign of life while it works on a request
	silence       = time.Second            // after which a connection that owes one is replaced

	// A node sends no sign of life before it has the whole request, which may still be in the buffers of a proxy before a slow link.
	slowLink     = 256 << 10 // bytes per second
	longestDrain = 3 * time.Second
)

// conn is a connection to a node. One goroutine at a time sends a message and waits for the answer, except on a stream. Any
// goroutine may close it.
type conn struct {
	resp   *respconn.Conn
	socket *flow.Conn
	node   *node

	process  string        // run id of the node; "" if it is older than protocol 2
	pulses   bool          // the node sends signs of life
	patience time.Duration // how long it may be silent while an answer is due
	greeted  time.Duration // how long its first answer took
	welcome  welcome
	cluster  string // of the node; "" if unknown

	since     atomic.Int64 // Unix nanoseconds since when it has waited for an answer; 0 if it does not wait
	closed    atomic.Bool
	onClose   func()               // nil for a monitor
	pool      atomic.Pointer[pool] // that counts it; nil if none does
	idleSince time.Time
	successor *conn // continues a stream after a move: see stream
}

// Close may be called several times. It bypasses TLS, whose goodbye could wait for the node.
func (c *conn) Close() {
	if c.closed.Swap(true) {
		return
	}
	c.socket.Close()
	c.node.remove(c)
	c.leavePool()
	if c.onClose != nil {
		c.onClose()
	}
}

// within runs an exchange, and ends it by closing the connection if ctx ends first. When only its client has left, a quick
// exchange may finish: the others need the connection, and a full node would allow no new one.
func (c *conn) within(ctx context.Context, exchange func(*conn) error) error {
	begun := time.Now()
	c.since.Store(begun.UnixNano())
	stop := context.AfterFunc(ctx, func() {
		grace := time.Until(begun.Add(answerTimeout))
		if context.Cause(ctx) == context.DeadlineExceeded {
			grace = 0
		}
		time.AfterFunc(grace, func() {
			if c.since.CompareAndSwap(begun.UnixNano(), 0) {
				c.Close()
			}
		})
	})
	defer stop()
	err := exchange(c)
	if !c.since.CompareAndSwap(begun.UnixNano(), 0) {
		c.Close()
	}
	return err
}

// ask sends a message of the agent protocol, and returns the answer, which belongs to the caller.
func (c *conn) ask(kind string, message []byte) ([]byte, error) {
	c.socket.Expect(c.patience + min(time.Duration(len(message))*time.Second/slowLink, longestDrain))
	err := c.tell(kind, message)
	if err == nil {
		return c.receive()
	}
	if !isBroken(err) {
		return nil, err
	}
	// A node that rejects a message says why before it closes the connection.
	c.socket.Expect(0)
	if _, refusal := c.receive(); errcode.Has(refusal, "ERR") {
		return nil, refusal
	}
	return nil, err
}

// tell sends a message without waiting for an answer.
func (c *conn) tell(kind string, message []byte) error {
	if limit := c.welcome.MaxMessage; limit > 0 && len(message) > limit {
		return errTooLong
	}
	c.resp.Add(agentproto.Args(kind, message)...)
	return c.flush()
}

// do runs a plain command.
func (c *conn) do(words ...string) ([]byte, error) {
	c.socket.Expect(c.patience)
	c.resp.AddWords(words...)
	if err := c.flush(); err != nil {
		return nil, err
	}
	return c.receive()
}

func (c *conn) flush() error {
	if err := c.resp.Flush(); err != nil {
		return broken(err)
	}
	return nil
}

// receive returns the next reply if it is a string, and nil for one of another type.
func (c *conn) receive() ([]byte, error) {
	reply, err := c.resp.Receive()
	switch {
	case err != nil:
		return nil, broken(err)
	case reply.IsError():
		return nil, decodeError(reply)
	}
	return respconn.Bulk(reply), nil
}

func broken(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = errSilent
	}
	return linkError{err}
}
