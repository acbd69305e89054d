package durable

import (
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// setNoDelay sets TCP_NODELAY on the sockets of a child process. It needs Linux 5.6 and permission to trace that process.
func setNoDelay(pid int) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return os.NewSyscallError("pidfd_open", err)
	}
	defer unix.Close(process)
	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		return err
	}
	for _, entry := range descriptors {
		number, _ := strconv.Atoi(entry.Name())
		fd, err := unix.PidfdGetfd(process, number, 0)
		if err == unix.EBADF {
			continue // it has been closed since
		}
		if err != nil {
			return os.NewSyscallError("pidfd_getfd", err)
		}
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1) // fails for all but TCP sockets
		unix.Close(fd)
	}
	return nil
}
