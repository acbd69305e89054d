//go:build !linux

package backlog

import "net"

// HasUnsent reports whether the kernel holds bytes for a TCP connection that it has not sent. Only Linux is asked.
func HasUnsent(net.Conn) bool { return false }
