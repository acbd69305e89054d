package bus

import (
	"errors"
	"net"
	"sync"
	"time"

	"holdfast/cluster/internal/idletimeout"
	"holdfast/cluster/socket"
)

// queuedConn is a connection whose Write does not block on a peer that is not reading. Small writes go straight to the
// socket. A large write, or one that finds the socket full, goes into a queue that a goroutine flushes, and so do all
// writes until that queue is empty.
//
// TLS is layered on top of queuedConn, not below it, because a TLS connection is unusable after a write has timed out.
type queuedConn struct {
	net.Conn
	watched idletimeout.Conn // the same connection with an idle timeout, for reads and blocking writes: see Conn.SetIdleTimeout

	mu      sync.Mutex
	direct  bool // whether Write blocks instead of queueing; true until start is called
	queue   []byte
	spare   []byte // empty buffer that is reused as the next queue
	busy    bool   // whether a goroutine is flushing the queue
	failure error
}

const (
	directWriteBytes = maxJoinedBytes
	maxQueueBytes    = 256 << 20        // queue size beyond which the connection is closed
	WriteTimeout     = 10 * time.Second // how long flushing the queue may make no progress
)

func newQueuedConn(conn net.Conn) *queuedConn {
	return &queuedConn{Conn: conn, watched: idletimeout.Conn{Conn: conn}, direct: true}
}

func (c *queuedConn) Read(b []byte) (int, error) { return c.watched.Read(b) }

// start switches Write from blocking to queueing. It is called only for the connections of RPC links, because raft's
// connections have their own timeouts.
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

// send writes b to the socket without blocking, or queues it. The caller holds mu, so any delay here holds up the next
// RPC to this peer, and possibly RPCs to other nodes that are asked together with it.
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
	out := idletimeout.Conn{Conn: c.Conn}
	out.SetIdleTimeout(WriteTimeout)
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

// fail records a write error and closes the connection. The goroutine that reads from the connection then notices, and
// cleans up.
func (c *queuedConn) fail(err error) {
	c.failure, c.queue = err, nil
	c.Conn.Close()
}
