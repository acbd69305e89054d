package storage

import (
	"os"
	"syscall"
)

// datasync makes a file's content and size durable, but not its other metadata.
func datasync(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if err != syscall.EINTR {
			return err
		}
	}
}

// allocateBlocks gives the first size bytes of a file their blocks, and extends the file if it is shorter. It changes
// no content.
func allocateBlocks(f *os.File, size int64) error {
	for {
		err := syscall.Fallocate(int(f.Fd()), 0, 0, size)
		if err != syscall.EINTR {
			return err
		}
	}
}
