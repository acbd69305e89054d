package systemd

import (
	"os"

	"golang.org/x/sys/unix"
)

// memoryFile returns an anonymous in-memory file, so that buffered client input, which may contain sessions, is never
// written to a disk.
func memoryFile() (*os.File, error) {
	fd, err := unix.MemfdCreate(queueName, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), queueName), nil
}
