package membership

import (
	"slices"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
)

// addressWithoutDirectory returns the address that the Raft configuration should have for the sender of h before
// fsm.VersionDirectories, when addresses carry no directory identity.
func addressWithoutDirectory(members []raft.Server, h bus.Hello) raft.ServerAddress {
	// Raft refuses an address that another member still has on record. Links use the addresses that the nodes announce
	// themselves, so the node id can serve as a placeholder until the other member's record is updated.
	if slices.ContainsFunc(members, func(s raft.Server) bool { return string(s.ID) != h.NodeID && consensus.BusOf(s) == h.Bus }) {
		return raft.ServerAddress(h.NodeID)
	}
	return raft.ServerAddress(h.Bus)
}
