// Package proc fits the process to its host: file descriptors, memory limits, garbage collection, timer slack, the
// teardown of a large heap, and a log pipe that may stall.
package proc
