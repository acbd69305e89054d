package agent

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/idletimeout"
	"holdfast/cluster/respconn"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
)

const (
	keepaliveInterval = 250 * time.Millisecond // interval at which a node sends keepalives while it works on a request
	silenceTimeout    = time.Second            // a connection that is silent this long during a request is replaced

	// A node sends no keepalive until it has received the whole request, which may still sit in the buffers of a proxy
	// in front of a slow link. The timeout of a request therefore grows by its length divided by slowLinkRate, up to
	// maxSendAllowance.
	slowLinkRate     = 256 << 10 // bytes per second
	maxSendAllowance = 3 * time.Second
)

// conn is a connection to a node. One goroutine at a time sends a request and waits for the answer, unless the
// connection has become a stream of pushed events. Any goroutine may close the connection.
type conn struct {
	resp   *respconn.Conn
	socket *idletimeout.Conn
	node   *node
	trust  *nodeTrust // nil without TLS

	runID        string        // run id of the node's process; "" from a node of agent protocol 1
	keepalives   bool          // the node sends keepalives on this connection
	idleTimeout  time.Duration // how long the node may be silent while an answer is due
	greetingTime time.Duration // round trip of the first request, PULSE
	welcome      welcome
	cluster      string // id of the node's cluster; "" if unknown

	waitingSince atomic.Int64 // Unix nanoseconds at which the in-flight request began; 0 if there is none
	closed       atomic.Bool
	onClose      func()               // releases the connection's slot in MaxConns; nil if it has none, as for health checks
	pool         atomic.Pointer[pool] // the pool whose count includes this connection; nil if there is none
	idleSince    time.Time
	successor    *conn // connection that takes over this event stream after a move to another node: see User.stream
}

// Close closes the connection, and may be called several times. It bypasses TLS, whose closing alert could block on a
// dead node.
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

// within runs exchange, which sends a request and reads its answer, and aborts it by closing the connection if ctx ends
// first. If ctx was canceled and did not time out, as when a client disconnects, the exchange still gets answerTimeout
// from its start, and more in a large fleet: other clients need the connection, and a new one would cost the node more
// than the rest of the request.
func (c *conn) within(ctx context.Context, exchange func(*conn) error) error {
	begun := time.Now()
	c.waitingSince.Store(begun.UnixNano())
	c.node.noteRequest()
	stop := context.AfterFunc(ctx, func() {
		grace := time.Until(begun.Add(answerTimeout + c.node.fleet.loginTime()))
		if context.Cause(ctx) == context.DeadlineExceeded {
			grace = 0
		}
		time.AfterFunc(grace, func() {
			if c.waitingSince.CompareAndSwap(begun.UnixNano(), 0) {
				c.Close()
			}
		})
	})
	defer stop()
	err := exchange(c)
	if err == nil && time.Since(begun) < degradation.SlowThreshold {
		c.node.fastAt.Store(begun.UnixNano())
	}
	if !c.waitingSince.CompareAndSwap(begun.UnixNano(), 0) {
		c.Close()
	}
	return err
}

// ask sends a request of the agent protocol and returns the answer, whose memory belongs to the caller.
func (c *conn) ask(kind string, message []byte) ([]byte, error) {
	c.socket.SetIdleTimeout(c.idleTimeout + min(time.Duration(len(message))*time.Second/slowLinkRate, maxSendAllowance))
	err := c.send(kind, message)
	if err == nil {
		return c.receive()
	}
	if !isBroken(err) {
		return nil, err
	}
	// The write may have failed because the node rejected the message, in which case it sent the reason before it
	// closed the connection.
	c.socket.SetIdleTimeout(0)
	if _, refusal := c.receive(); errcode.Has(refusal, "ERR") {
		return nil, refusal
	}
	return nil, err
}

// send sends a request of the agent protocol without waiting for an answer. It fails with errTooLong if the node would
// reject the size.
func (c *conn) send(kind string, message []byte) error {
	if limit := c.welcome.MaxMessage; limit > 0 && len(message) > limit {
		return errTooLong
	}
	c.resp.Add(agentproto.Args(kind, message)...)
	return c.flush()
}

// do runs an ordinary Redis command. It returns the content of a bulk string reply, an error for an error reply, and
// nil for any other reply.
func (c *conn) do(words ...string) ([]byte, error) {
	c.socket.SetIdleTimeout(c.idleTimeout)
	c.resp.AddWords(words...)
	if err := c.flush(); err != nil {
		return nil, err
	}
	return c.receive()
}

func (c *conn) flush() error {
	if err := c.trust.check(); err != nil {
		c.socket.Close()
		return linkError{err}
	}
	if err := c.resp.Flush(); err != nil {
		return broken(err)
	}
	return nil
}

// receive reads the next reply. It returns the content of a bulk string, an error for an error reply, and nil for any
// other type.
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
