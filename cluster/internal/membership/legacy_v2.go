package membership

import (
	"slices"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
)

// addressWithoutDirectory returns the address that the Raft configuration should have for the node that sent the hello
// h. It is for cluster versions before fsm.VersionDirectories, in which an address does not identify the node's data
// directory.
func addressWithoutDirectory(members []raft.Server, h bus.Hello) raft.ServerAddress {
	// Raft refuses an address that another member still has on record. Links use the addresses that the nodes announce
	// themselves, so the node id can serve as a placeholder until the other member's record is updated.
	if slices.ContainsFunc(members, func(s raft.Server) bool { return string(s.ID) != h.NodeID && consensus.BusOf(s) == h.Bus }) {
		return raft.ServerAddress(h.NodeID)
	}
	return raft.ServerAddress(h.Bus)
}
