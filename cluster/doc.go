// Package cluster runs one node of a Holdfast cluster, which replicates the keyspace (package fsm) with
// github.com/hashicorp/raft.
//
// # A write
//
// Node.Write puts a group of requests into the outbox. A follower forwards them to the leader; on the leader, the
// proposer takes them directly and packs them into one log entry. Raft commits the entry once a majority has stored
// it, and every node applies it. The replies come from the leader, or from this node's own apply. If the leader
// changes first, the outbox resubmits the requests under the same ids, so each is applied exactly once.
//
// # A read
//
// Reads between the writes of a pipeline run while those writes are applied: see fsm.GroupReads. For other reads,
// Node.Read obtains a read index, a log index with a timestamp, which the leader issues after a quorum has confirmed
// its leadership. The read runs locally if this node has applied that index, and on the leader otherwise.
//
// # The files
//
// Read the fields of Node in node.go, then write.go, outbox/outbox.go, write_propose.go and read.go. bus_link.go lists every
// RPC between nodes. A file's name begins with its subject:
//
//	write_      forwarding, group commit, and the entries that a node proposes by itself
//	read_       the read index, and the leader's confirmation by a quorum
//	leader_     tracking, transferring and replacing the leader
//	member_     forming, joining, changing and recovering a cluster; package internal/member makes the decisions
//	bus_        the connections and RPCs between nodes
//	raft_       the adapters for hashicorp/raft, and the guards around it
//	state_      detecting and repairing a diverged keyspace
//	health_     the facts that package health judges
//	clock_      the timestamps of log entries, which follow the voters' median clock
//	maxmemory_  the memory limit, which the leader sets
//	version_    the cluster version, and how it rises
package cluster
