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
