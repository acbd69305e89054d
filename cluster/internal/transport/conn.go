package transport

import (
	"net"
	"time"

	"holdfast/cluster/internal/bus"
)

// requestConn is a connection on which raft sends requests. Raft's deadline counts only while no bytes move. A long request gets
// more time after its last byte, because the other node has to store it.
type requestConn struct {
	*bus.Conn
	patience time.Duration
}

// slowestDisk is for how many bytes a second there is time.
const slowestDisk = 4 << 20

func (c *requestConn) SetDeadline(t time.Time) error {
	c.patience = time.Until(t)
	c.Expect(c.patience)
	return nil
}

func (c *requestConn) Write(b []byte) (int, error) {
	if len(b) > 64<<10 {
		c.patience += time.Duration(len(b)) * time.Second / slowestDisk
		c.Expect(c.patience)
	}
	return c.Conn.Write(b)
}

// hookedConn is a connection with another Close.
type hookedConn struct {
	net.Conn
	close func() error
}

func (c *hookedConn) Close() error { return c.close() }
