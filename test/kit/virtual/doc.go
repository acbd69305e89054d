// Package virtual has a network and disks in memory, for nodes that run in a bubble of testing/synctest. Its clock would
// stand still while a goroutine waits for a real socket.
//
//   - network.go, conn.go: the network
//   - disk.go: disks that lose what was not fsynced
//   - stores.go: what takes the place of Bolt and of raft's snapshot files
//   - files.go: how a test reads, changes and damages files
package virtual
