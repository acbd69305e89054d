package harness

import "syscall"

// EndWith has a process that is started with it get a signal when this process ends, however that
// ends.
func EndWith(signal syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: signal, Setpgid: true}
}
