package membership

import (
	"slices"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
)

// addressWithoutDirectory is recordOf before fsm.VersionDirectories.
func addressWithoutDirectory(members []raft.Server, h bus.Hello) raft.ServerAddress {
	// Raft refuses an address that another member still has on record. The links go by what the
	// nodes say themselves, so the id does as a placeholder until that member has moved.
	if slices.ContainsFunc(members, func(s raft.Server) bool { return string(s.ID) != h.NodeID && consensus.BusOf(s) == h.Bus }) {
		return raft.ServerAddress(h.NodeID)
	}
	return raft.ServerAddress(h.Bus)
}
