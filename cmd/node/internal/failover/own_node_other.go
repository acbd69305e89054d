//go:build !linux

package failover

import "syscall"

// childAttributes returns the process attributes for a node. They shield the node from Ctrl-C by giving it its own
// process group.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
