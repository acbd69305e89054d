package failover

import "syscall"

// childAttributes keep Ctrl-C from a node, and end it even if the drill is killed.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
