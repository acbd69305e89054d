//go:build !linux

package failover

import "syscall"

// childAttributes keep Ctrl-C from a node.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
