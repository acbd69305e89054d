package cluster

import (
	"fmt"

	"holdfast/cluster/internal/bootstrap"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/status"
)

// successorID returns the id for the cluster that Recover creates from a lost one. The id of an original cluster is
// random. That of a recovered cluster has the form
//
//	ORIGIN-GENERATION-RANDOM
//
// ORIGIN is the id of the original cluster, and GENERATION counts its recoveries. Every member can therefore tell the
// nodes of a lost cluster that theirs was replaced.
func successorID(clusterID string) string {
	origin, generation := status.Lineage(clusterID)
	return fmt.Sprintf("%s-%d-%s", origin, generation+1, bootstrap.NewClusterID()[:16])
}

// SplitOrdinal splits a node id of the form SET-ORDINAL, such as the name of a StatefulSet's pod. ok is false for any
// other id.
func SplitOrdinal(id string) (set string, ordinal int, ok bool) { return member.SplitOrdinal(id) }

// IsReplaced reports whether the first cluster was lost and replaced by the second, which comes from a later recovery
// of the same original cluster. Both arguments are cluster ids.
func IsReplaced(clusterID, by string) bool { return status.IsReplaced(clusterID, by) }
