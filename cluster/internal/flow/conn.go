// Package flow tells a slow connection from a dead one. A deadline for a whole transfer cannot do that: whatever does not fit into
// it would be started again for ever.
package flow

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// Conn fails a read or write when no byte has moved for a while. It belongs below TLS, which cannot continue after a timeout.
type Conn struct {
	net.Conn
	patience atomic.Int64 // a time.Duration
	written  atomic.Int64
}

// Expect sets how long the connection may stand still. Before the first call, its ordinary deadlines apply.
func (c *Conn) Expect(within time.Duration) { c.patience.Store(int64(max(within, lastLook))) }

const (
	looks = 4 // at the send queue, within the patience

	// lastLook is for one more attempt after a timeout. If this process was paused, the answer may have been there for long.
	lastLook = 2 * time.Millisecond
)

// Read also waits while earlier writes drain, because the answer cannot come before the request has arrived.
func (c *Conn) Read(p []byte) (int, error) {
	if c.patience.Load() == 0 {
		return c.Conn.Read(p)
	}
	for wait := (standstill{conn: c}); ; {
		c.SetReadDeadline(wait.nextLook())
		n, err := c.Conn.Read(p)
		if n > 0 || wait.endsWith(err) {
			return n, err
		}
	}
}

func (c *Conn) Write(p []byte) (written int, err error) {
	if c.patience.Load() == 0 {
		return c.Conn.Write(p)
	}
	for wait := (standstill{conn: c}); ; {
		c.SetWriteDeadline(wait.nextLook())
		n, err := c.Conn.Write(p[written:])
		written += n
		c.written.Add(int64(n))
		if wait.endsWith(err) {
			return written, err
		}
	}
}

// standstill is one wait for a connection.
type standstill struct {
	conn      *Conn
	looks     int   // since bytes have moved
	delivered int64 // at the last look
	looked    bool
}

func (s *standstill) nextLook() time.Time {
	if s.looks == looks {
		return time.Now().Add(lastLook)
	}
	return time.Now().Add(time.Duration(s.conn.patience.Load()) / looks)
}

// endsWith reports whether the outcome of an attempt is final.
func (s *standstill) endsWith(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return true
	}
	delivered := s.conn.written.Load() - int64(undelivered(s.conn.Conn))
	s.looks++
	if s.looked && delivered-s.delivered >= segmentBytes {
		s.looks = 0
	}
	s.delivered, s.looked = delivered, true
	return s.looks > looks
}

// segmentBytes is the least that counts as progress. The kernel of a frozen process still acknowledges pings.
const segmentBytes = 1024

// simulated is a connection without a socket.
type simulated interface {
	Undelivered() int
	SetDeliveryTimeout(within time.Duration)
}

// undelivered returns the written bytes that the other host has not acknowledged, or 0 if the system does not say.
func undelivered(conn net.Conn) int {
	if s, ok := conn.(simulated); ok {
		return s.Undelivered()
	}
	return sendQueue(conn)
}

// SetDeliveryTimeout ends a connection whose data is not acknowledged in time. The kernel sends again at growing intervals.
// Without this limit, a node that was cut off would wait about as long again after the network is back.
func SetDeliveryTimeout(conn net.Conn, within time.Duration) {
	if s, ok := conn.(simulated); ok {
		s.SetDeliveryTimeout(within)
		return
	}
	setUserTimeout(conn, within)
}
