package resp

import (
	"os"
	"strconv"
	"strings"
	"syscall"
)

// residentBytes returns the resident set size of this process, or 0 if it is unknown.
func residentBytes() uint64 {
	data, err := os.ReadFile("/proc/self/statm")
	fields := strings.Fields(string(data))
	if err != nil || len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseUint(fields[1], 10, 64)
	return pages * uint64(os.Getpagesize())
}

// TotalMemory returns the machine's memory in bytes, or 0 if it is unknown.
func TotalMemory() uint64 {
	var info syscall.Sysinfo_t
	if syscall.Sysinfo(&info) != nil {
		return 0
	}
	return uint64(info.Totalram) * uint64(info.Unit)
}
