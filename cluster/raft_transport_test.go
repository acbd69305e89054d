package cluster

import (
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowConn delivers so many bytes a second, like a connection to a busy machine.
type slowConn struct {
	net.Conn
	rate     int
	deadline time.Time
}

func (c *slowConn) SetDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

func (c *slowConn) Write(b []byte) (written int, err error) {
	if len(b) <= 64<<10 { // a link writes these with a mutex held, and virtual time would stand still
		return c.Conn.Write(b)
	}
	for written < len(b) && err == nil {
		part := b[written:min(len(b), written+64<<10)]
		time.Sleep(time.Duration(len(part)) * time.Second / time.Duration(c.rate))
		if !c.deadline.IsZero() && time.Now().After(c.deadline) {
			return written, os.ErrDeadlineExceeded
		}
		n, failure := c.Conn.Write(part)
		written, err = written+n, failure
	}
	return written, err
}

// A node comes back, and has missed more than it can get within raft's time for a request. Without another node, nothing
// can be written until it has all.
func TestReturnToLongEntries(t *testing.T) { synctest.Test(t, testReturnToLongEntries) }

func testReturnToLongEntries(t *testing.T) {
	var slow atomic.Value // the address of the node that comes back
	c := newCluster(t, 3, func(config *Config) {
		config.SnapshotBytes = 1 << 30 // it gets entries
		dial := config.Dial
		config.Dial = func(address string, timeout time.Duration) (net.Conn, error) {
			conn, err := dial(address, timeout)
			if err == nil && address == slow.Load() {
				conn = &slowConn{Conn: conn, rate: 10 << 20}
			}
			return conn, err
		}
	})
	leader := c.leader()
	away := (leader + 1) % 3
	slow.Store(c.bus[away])
	c.stop(away)
	value := strings.Repeat("v", 1<<20)
	for range 30 {
		c.write(leader, "SET k "+value)
	}
	c.start(away)
	c.ready()
	c.stop((leader + 2) % 3)
	c.write(leader, "SET k v")
}
