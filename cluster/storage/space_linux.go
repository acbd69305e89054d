package storage

import "golang.org/x/sys/unix"

// Space returns the bytes that an unprivileged process may still use on the file system of dir, and its size. Both are 0
// if unknown.
func (SystemFS) Space(dir string) (free, size uint64) {
	var system unix.Statfs_t
	if unix.Statfs(dir, &system) != nil {
		return 0, 0
	}
	return system.Bavail * uint64(system.Frsize), system.Blocks * uint64(system.Frsize)
}
