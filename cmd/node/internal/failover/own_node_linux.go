package failover

import "syscall"

// childAttributes returns the process attributes for a node. They shield the node from Ctrl-C, and make the kernel kill
// it if the drill dies.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
