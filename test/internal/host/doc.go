// Package host divides this machine into several hosts for the nodes of a cluster under test.
// Each host has its own network interface and its own disk, and a test can make both fail as
// real ones do.
//
// The network can be cut, or delay, lose and reorder packets. A disk can be full, slow or without
// power. A MemoryGroup limits the memory of processes as a container does.
//
// The package needs Linux, root, and the programs ip (iproute2), mount, mkfs.ext4 and fsfreeze.
// It needs neither netem nor device-mapper.
//
// A host is a thread of this process in its own network and mount namespaces. The namespaces
// have no name, so the kernel removes them when the thread and the processes started from it
// have ended. Nothing is left behind, however this process ends.
package host
