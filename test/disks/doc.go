// Package disks fails each of a node's calls to its disk in turn, and checks that the node continues or exits with a message,
// and that no acknowledged write is lost.
//
// The calls are system calls on real files, so they include those of Bolt and of Raft's snapshot store, which the simulation
// replaces. Each trial is a child process that runs a cluster in virtual time, while the test intercepts its calls with seccomp.
package disks
