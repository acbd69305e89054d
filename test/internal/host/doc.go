// Package host divides this machine into several hosts for the nodes of a cluster under test.
// Each host has its own network interface and its own disk, and a test can make both fail as
// real ones do.
//
//   - host.go: a Host, and how to run something on it (Enter)
//   - network.go, wire.go: the network between hosts: cut wires, delay, loss, reordering
//   - disk.go: the disk of a host: full, slow, without power
//   - memory.go: a MemoryGroup, which limits the memory of processes as a container does
//
// The package needs Linux, root, and the programs ip (iproute2), mount, mkfs.ext4 and fsfreeze.
// It needs neither netem nor device-mapper.
//
// A host is a thread of this process in its own network and mount namespaces. The namespaces
// have no name, so the kernel removes them when the thread and the processes started from it
// have ended. Nothing is left behind, however this process ends.
package host
