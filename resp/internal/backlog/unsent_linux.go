package backlog

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// HasUnsent reports whether the kernel holds bytes for a TCP connection that it has not sent, as when the client is not reading. If
// the connection is closed in that state, any further input from the client resets it, and those bytes are lost.
func HasUnsent(nc net.Conn) bool {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return false
	}
	unsent := 0
	raw.Control(func(fd uintptr) {
		unsent, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD) // fails for a Unix socket, whose peer has all that was written
	})
	return unsent > 0
}
