// Package socket opens TCP connections whose reads and writes are cheaper than those of package net.
//
// The Go runtime treats every system call as one that may block, and wakes its monitor thread for it. Sockets are
// non-blocking, so on Linux this package makes raw system calls, and parks the goroutine as usual when a socket is not
// ready. The saving matters because a node reads and writes a socket for every command: with 50 clients, a follower
// answers 25 % more GETs than with package net.
package socket

import (
	"errors"
	"net"
	"os"
	"time"
)

// Listen listens on a TCP address. The accepted connections use this package's cheaper reads and writes.
func Listen(address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	return listener{l}, nil
}

// WrapListener wraps a listener of package net, so that the TCP connections that it accepts use this package's cheaper
// reads and writes.
func WrapListener(l net.Listener) net.Listener { return listener{l} }

// WrapConn wraps a TCP connection of package net, so that it uses this package's cheaper reads and writes. It returns
// any other connection unchanged.
func WrapConn(c net.Conn) net.Conn { return wrap(c) }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return wrap(c), nil
}

// TryWrite writes as much of b as the connection accepts without blocking; a short write is not an error. The
// connection must have no write deadline. For a connection of another package, or on another system than Linux,
// TryWrite uses a deadline instead, and may block for 2 ms.
func TryWrite(c net.Conn, b []byte) (int, error) {
	if direct, ok := c.(interface{ tryWrite([]byte) (int, error) }); ok {
		return direct.tryWrite(b)
	}
	c.SetWriteDeadline(time.Now().Add(2 * time.Millisecond))
	defer c.SetWriteDeadline(time.Time{})
	n, err := c.Write(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	return n, err
}
