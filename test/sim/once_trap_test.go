package sim

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// trap intercepts a message of an agent to its node.
type trap struct {
	mu   sync.Mutex
	mark string
	seen int                                  // messages with the mark
	skip int                                  // how many of them pass first
	hit  func(c *trappedConn, message []byte) // is called in place of the write
}

func (t *trap) set(mark string, skip int, hit func(*trappedConn, []byte)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mark, t.seen, t.skip, t.hit = mark, 0, skip, hit
}

func (t *trap) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.seen
}

// catch returns what to do with a message, or nil if it passes.
func (t *trap) catch(message []byte) func(*trappedConn, []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mark == "" || !bytes.Contains(message, []byte(t.mark)) {
		return nil
	}
	t.seen++
	if t.seen != t.skip+1 {
		return nil
	}
	return t.hit
}

type trappedConn struct {
	net.Conn
	trap *trap
	lost atomic.Bool // the agent sees a reset, while the node sees an open connection
}

func (c *trappedConn) Write(message []byte) (int, error) {
	if hit := c.trap.catch(message); hit != nil {
		hit(c, bytes.Clone(message))
		return len(message), nil
	}
	return c.Conn.Write(message)
}

func (c *trappedConn) Read(b []byte) (int, error) {
	if c.lost.Load() {
		return 0, syscall.ECONNRESET
	}
	return c.Conn.Read(b)
}

func (c *trappedConn) Close() error {
	if c.lost.Load() {
		return nil
	}
	return c.Conn.Close()
}
