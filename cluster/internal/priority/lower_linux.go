package priority

import "golang.org/x/sys/unix"

// niceness is added to the nice value of a low-priority thread. It leaves the thread a quarter of a processor that
// another thread uses continuously.
//
// A smaller share would stall the whole node on a busy machine, because other threads wait for this one: the garbage
// collector twice in each cycle to stop the world, readers for the state machine's lock, and a killed process to close
// its sockets. With 15, each such wait takes about 100 ms, and with 5 under 10 ms: see BenchmarkStopTheWorld.
const niceness = 5

// lowerPriority lowers the priority of the calling thread: on Linux each thread has its own.
func lowerPriority() {
	const zero = 20 // the raw getpriority(2) system call returns 20 minus the nice value
	if now, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil {
		unix.Setpriority(unix.PRIO_PROCESS, 0, min(zero-now+niceness, 19))
	}
}
