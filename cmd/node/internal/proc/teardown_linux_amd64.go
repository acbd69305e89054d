package proc

import (
	"fmt"
	"math"
	"syscall"

	"golang.org/x/sys/unix"
)

// keepAddressSpace starts a process that shares this one's memory and exits shortly after it.
func keepAddressSpace() error {
	if err := unix.CloseRange(math.MaxUint32, math.MaxUint32, 0); err != nil { // test for close_range, which needs Linux 5.9
		return fmt.Errorf("close_range: %w", err)
	}
	var pipe [2]int // the pipe's write end stays open until this process exits or re-executes; the child process then reads EOF
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
		return fmt.Errorf("pipe: %w", err)
	}
	defer unix.Close(pipe[0])
	if pid := cloneKeeper(pipe[0]); pid < 0 {
		unix.Close(pipe[1])
		return fmt.Errorf("clone: %w", syscall.Errno(-pid))
	}
	return nil
}

// cloneKeeper, written in assembly, starts a process that shares this process's address space. It returns the child's
// pid, or a negated errno. The child closes every descriptor but fd, and exits 100 ms after it reads EOF from fd.
func cloneKeeper(fd int) (pid int)
