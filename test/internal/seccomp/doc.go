// Package seccomp lets a test delay, fail or answer the system calls of another process: see seccomp_unotify(2). It needs
// Linux 5.19, but no root.
package seccomp
