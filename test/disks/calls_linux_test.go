package disks

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"holdfast/test/internal/seccomp"
)

// systemCall describes a system call that reaches a disk. Its first argument is a file descriptor.
type systemCall struct {
	name    string
	hasPath bool // the second argument is a path, relative to the file descriptor
	stores  bool // the call can fail with ENOSPC
}

var systemCalls = map[uint32]systemCall{
	unix.SYS_OPENAT:     {name: "open", hasPath: true},
	unix.SYS_NEWFSTATAT: {name: "stat", hasPath: true},
	unix.SYS_UNLINKAT:   {name: "unlink", hasPath: true},
	unix.SYS_MKDIRAT:    {name: "mkdir", hasPath: true, stores: true},
	unix.SYS_RENAMEAT:   {name: "rename", hasPath: true, stores: true},
	unix.SYS_FSTAT:      {name: "fstat"},
	unix.SYS_GETDENTS64: {name: "getdents"},
	unix.SYS_READ:       {name: "read"},
	unix.SYS_PREAD64:    {name: "pread"},
	unix.SYS_WRITE:      {name: "write", stores: true},
	unix.SYS_PWRITE64:   {name: "pwrite", stores: true},
	unix.SYS_FALLOCATE:  {name: "fallocate", stores: true},
	unix.SYS_FTRUNCATE:  {name: "ftruncate", stores: true},
	unix.SYS_FSYNC:      {name: "fsync", stores: true},
	unix.SYS_FDATASYNC:  {name: "fsync", stores: true},
}

func interceptedCalls() []uint32 { return slices.Collect(maps.Keys(systemCalls)) }

// diskCall is an intercepted call.
type diskCall struct {
	systemCall
	path           string
	descriptor     string // the path under /proc that leads to the file of the first argument
	offset, length int64  // the bytes that pwrite and fallocate cover
}

// decode reads the arguments of a call. memory is /proc/PID/mem of the calling process.
func decode(raw seccomp.Call, memory *os.File) diskCall {
	c := diskCall{systemCall: systemCalls[uint32(raw.Number)], descriptor: fmt.Sprintf("/proc/%d/fd/%d", raw.Thread, int32(raw.Args[0]))}
	if c.hasPath {
		text := make([]byte, 512)
		memory.ReadAt(text, int64(raw.Args[1])) // the read is short at the end of a mapping
		text, _, _ = bytes.Cut(text, []byte{0})
		c.path = string(text)
	}
	if !filepath.IsAbs(c.path) {
		base, _ := os.Readlink(c.descriptor)
		c.path = filepath.Join(base, c.path)
	}
	switch c.name {
	case "pwrite":
		c.offset, c.length = int64(raw.Args[3]), int64(raw.Args[2])
	case "fallocate":
		c.offset, c.length = int64(raw.Args[2]), int64(raw.Args[3])
	case "open":
		if raw.Args[2]&unix.O_CREAT != 0 && unix.Access(c.path, unix.F_OK) != nil {
			c.name, c.stores = "create", true
		}
	}
	return c
}

// site names a call in a way that holds across runs, although goroutines interleave differently and files get other numbers.
type site struct {
	call, file string
	stores     bool
	nth        int // counts the calls of this name to files of this kind, from 1
}

func (s site) String() string { return fmt.Sprintf("%s %s %d", s.call, s.file, s.nth) }

var numberedName = regexp.MustCompile(`\d+(-[0-9a-f]+)+`)

// siteOf returns the site of a call below dir, without its count.
func siteOf(c diskCall, dir string) site {
	file, _ := filepath.Rel(dir, c.path)
	return site{call: c.name, file: numberedName.ReplaceAllString(file, "N"), stores: c.stores}
}
