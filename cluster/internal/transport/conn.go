package transport

import (
	"net"
	"time"

	"holdfast/cluster/internal/bus"
)

// requestConn is a connection on which raft sends requests. It turns raft's deadline into an idle timeout, which
// expires only while no bytes move. A large request extends the timeout, because the other node has to store it after
// its last byte has arrived.
type requestConn struct {
	*bus.Conn
	idleTimeout time.Duration
}

// minWriteRate, in bytes per second, is the slowest disk speed allowed for when the timeout of a large request is
// extended.
const minWriteRate = 4 << 20

func (c *requestConn) SetDeadline(t time.Time) error {
	c.idleTimeout = time.Until(t)
	c.SetIdleTimeout(c.idleTimeout)
	return nil
}

func (c *requestConn) Write(b []byte) (int, error) {
	if len(b) > 64<<10 {
		c.idleTimeout += time.Duration(len(b)) * time.Second / minWriteRate
		c.SetIdleTimeout(c.idleTimeout)
	}
	return c.Conn.Write(b)
}

// hookedConn is a connection whose Close method is replaced by the function close.
type hookedConn struct {
	net.Conn
	close func() error
}

func (c *hookedConn) Close() error { return c.close() }
