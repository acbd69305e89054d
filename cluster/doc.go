// Package cluster runs one node of a Holdfast cluster, which replicates the keyspace (package fsm) with
// github.com/hashicorp/raft.
//
// A Node only wires its parts together, starts and stops them, and delegates calls to them. The parts are the packages
// in cluster/internal. docs/internals/architecture.md draws their layers, and follows a write through them.
//
// Begin with node_parts.go, which shows the dependencies of each part. A file's name begins with its subject:
//
//	node_    the wiring, and the methods that delegate to a part
//	raft_    starting raft, on an empty log or from a backup
//	member_  offline recovery of a cluster that has lost its majority
//
// The tests in this package run whole clusters. The tests of one part are in its own package, and use internal/parttest
// in place of a cluster.
package cluster
