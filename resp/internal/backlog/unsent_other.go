//go:build !linux

package backlog

import "net"

// HasUnsent reports whether the kernel holds bytes for a TCP connection that it has not sent. It is implemented only
// for Linux, and returns false on other systems.
func HasUnsent(net.Conn) bool { return false }
