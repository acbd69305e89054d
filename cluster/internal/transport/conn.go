package transport

import (
	"net"
	"time"
)

// requestConn is a connection on which raft sends requests. Raft allows the same time for each of them. A long one needs
// more, or it would fail again and again, and nothing could be written any more.
type requestConn struct {
	net.Conn
	until time.Time // the deadline
}

// slowestDelivery is for how many bytes a second there is time: for the way to the disk of the other node.
const slowestDelivery = 4 << 20

func (c *requestConn) SetDeadline(t time.Time) error {
	c.until = t
	return c.Conn.SetDeadline(t)
}

func (c *requestConn) Write(b []byte) (int, error) {
	if len(b) > 64<<10 && !c.until.IsZero() {
		c.SetDeadline(c.until.Add(time.Duration(len(b)) * time.Second / slowestDelivery))
	}
	return c.Conn.Write(b)
}

// hookedConn is a connection with another Close.
type hookedConn struct {
	net.Conn
	close func() error
}

func (c *hookedConn) Close() error { return c.close() }
