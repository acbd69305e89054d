package bus

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// setDeliveryTimeout ends a connection whose data is not acknowledged in time. The kernel sends
// again at growing intervals. Without this limit, a node that was cut off would wait about as long
// again after the network is back.
func setDeliveryTimeout(conn net.Conn, within time.Duration) {
	if c, ok := conn.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			raw.Control(func(fd uintptr) {
				unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(within.Milliseconds()))
			})
		}
	}
}
