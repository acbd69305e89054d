//go:build !linux

package resp

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// residentBytes returns 0, which stands for "not known": macOS and FreeBSD have no file
// like Linux's /proc/self/statm.
func residentBytes() uint64 { return 0 }

// TotalMemory returns the machine's memory in bytes, or 0 if it is unknown.
func TotalMemory() uint64 {
	name := "hw.physmem"
	if runtime.GOOS == "darwin" {
		name = "hw.memsize" // hw.physmem has only 32 bits on macOS
	}
	bytes, err := unix.SysctlUint64(name)
	if err != nil {
		return 0
	}
	return bytes
}
