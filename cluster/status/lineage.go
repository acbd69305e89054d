package status

import (
	"fmt"
	"strings"
)

// Lineage splits a cluster id into the id of the original cluster and the number of recoveries since. An original
// cluster's id is random and has no dash; each recovery creates an id of the form ORIGIN-GENERATION-RANDOM, where
// GENERATION counts the recoveries.
func Lineage(clusterID string) (origin string, generation int) {
	origin, rest, _ := strings.Cut(clusterID, "-")
	if _, err := fmt.Sscanf(rest, "%d-", &generation); err != nil {
		return clusterID, 0
	}
	return origin, generation
}

// IsReplaced reports whether the second cluster (by) has replaced the first (clusterID): both have the same origin, and
// the second results from a later recovery.
func IsReplaced(clusterID, by string) bool {
	lost, generation := Lineage(clusterID)
	origin, later := Lineage(by)
	return lost == origin && generation < later
}
