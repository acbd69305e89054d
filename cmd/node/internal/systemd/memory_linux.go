package systemd

import (
	"os"

	"golang.org/x/sys/unix"
)

// memoryFile returns a file that is on no disk, for input that may contain sessions.
func memoryFile() (*os.File, error) {
	fd, err := unix.MemfdCreate(queueName, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), queueName), nil
}
