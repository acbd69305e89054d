package priority

import "golang.org/x/sys/unix"

// niceness is added to the nice value of a low-priority thread. It leaves the thread about a thirtieth of a processor
// that another thread uses continuously. With a larger share, three nodes on two processors lost a fifth of their
// throughput while one of them caught up.
const niceness = 15

// lowerPriority lowers the priority of the calling thread: on Linux each thread has its own.
func lowerPriority() {
	const zero = 20 // the raw getpriority(2) system call returns 20 minus the nice value
	if now, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil {
		unix.Setpriority(unix.PRIO_PROCESS, 0, min(zero-now+niceness, 19))
	}
}
