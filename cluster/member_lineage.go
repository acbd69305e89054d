package cluster

import (
	"fmt"

	"holdfast/cluster/internal/formation"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/status"
)

// successorID returns the id of the cluster that Recover makes of a lost one. The id of a first
// cluster is random. After that it is
//
//	ORIGIN-GENERATION-RANDOM
//
// ORIGIN is the id of the first cluster, and GENERATION how often it was recovered. So every member
// can tell the nodes of a lost cluster that theirs was replaced.
func successorID(clusterID string) string {
	origin, generation := status.Lineage(clusterID)
	return fmt.Sprintf("%s-%d-%s", origin, generation+1, formation.NewClusterID()[:16])
}

// SplitOrdinal splits a node id of the form SET-ORDINAL.
func SplitOrdinal(id string) (set string, ordinal int, ok bool) { return member.SplitOrdinal(id) }

// IsReplaced reports whether a cluster was lost and another one was recovered from it.
func IsReplaced(clusterID, by string) bool { return status.IsReplaced(clusterID, by) }
