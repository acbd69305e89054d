package bus

import (
	"errors"
	"net"
	"sync"
	"time"

	"holdfast/cluster/internal/flow"
	"holdfast/cluster/socket"
)

// queuedConn is a connection whose Write does not wait for a peer that does not read. Small pieces
// are written at once. While the connection is busy, everything goes into a queue. It is busy while
// the queue is written, which begins when a piece is large or the socket is full.
//
// TLS is on top of it, not below: a TLS connection cannot go on after a write that took too long.
type queuedConn struct {
	net.Conn
	watched flow.Conn // the same connection, for reads and direct writes: see Conn.Expect

	mu      sync.Mutex
	direct  bool // before start: Write waits
	queue   []byte
	spare   []byte // empty, to be used for queue again
	busy    bool   // a goroutine is writing the queue
	failure error
}

const (
	directWriteBytes = maxJoinedBytes
	maxQueueBytes    = 256 << 20        // with more, the peer is given up
	WriteTimeout     = 10 * time.Second // without any progress
)

func newQueuedConn(conn net.Conn) *queuedConn {
	return &queuedConn{Conn: conn, watched: flow.Conn{Conn: conn}, direct: true}
}

func (c *queuedConn) Read(b []byte) (int, error) { return c.watched.Read(b) }

// start ends the time in which Write waits as usual. It is for links; raft has its own timeouts.
func (c *queuedConn) start() {
	c.mu.Lock()
	c.direct = false
	c.Conn.SetWriteDeadline(time.Time{})
	c.mu.Unlock()
}

func (c *queuedConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	if c.direct {
		c.mu.Unlock()
		return c.watched.Write(b)
	}
	defer c.mu.Unlock()
	if c.failure == nil {
		c.send(b)
	}
	return len(b), c.failure
}

// send is called with mu held. So the next RPC to this peer waits for it, and so may RPCs
// to other nodes that are asked together with this one.
func (c *queuedConn) send(b []byte) {
	if !c.busy && len(b) <= directWriteBytes {
		n, err := socket.TryWrite(c.Conn, b)
		if err != nil {
			c.fail(err)
			return
		}
		b = b[n:]
		if len(b) == 0 {
			return
		}
	}
	if len(c.queue) > maxQueueBytes {
		c.fail(errors.New("the peer is not reading"))
		return
	}
	c.queue = append(c.queue, b...)
	if !c.busy {
		c.busy = true
		go c.flush()
	}
}

func (c *queuedConn) flush() {
	out := flow.Conn{Conn: c.Conn}
	out.Expect(WriteTimeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.queue) > 0 && c.failure == nil {
		pieces := c.queue
		c.queue, c.spare = c.spare, nil
		c.mu.Unlock()
		_, err := out.Write(pieces)
		c.mu.Lock()
		if err != nil {
			c.fail(err)
		}
		if cap(pieces) <= MaxSpareBytes {
			c.spare = pieces[:0]
		}
	}
	c.Conn.SetWriteDeadline(time.Time{})
	c.busy = false
}

// fail closes the connection. The goroutine that reads from it then does the rest.
func (c *queuedConn) fail(err error) {
	c.failure, c.queue = err, nil
	c.Conn.Close()
}
