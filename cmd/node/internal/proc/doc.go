// Package proc fits the process to its host: it divides the limit of open files, tunes the garbage collector to the
// memory that the process may use, and keeps a stalled log pipe from blocking the process. It also measures processor
// use. Two optimizations need Linux, and do nothing elsewhere:
//
//	teardown*     closing the sockets of a dying process before its large heap is freed (amd64 only)
//	timer_slack*  letting the kernel wake threads a little late, which saves processor time
package proc
