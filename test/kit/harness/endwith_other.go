//go:build !linux

package harness

import "syscall"

// EndWith can only do its part on Linux, where the tests run. Elsewhere they compile.
func EndWith(syscall.Signal) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
