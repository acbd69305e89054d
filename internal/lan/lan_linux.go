package lan

import "golang.org/x/sys/unix"

// unshareNetwork moves the calling thread to a new network namespace, and returns the thread's id.
func unshareNetwork() (int, error) { return unix.Gettid(), unix.Unshare(unix.CLONE_NEWNET) }
