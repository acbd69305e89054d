package status

import (
	"fmt"
	"strings"
)

// Lineage splits a cluster id. The id of a first cluster is random and has no dash; recovery turns it into
// ORIGIN-GENERATION-RANDOM, where GENERATION counts the recoveries.
func Lineage(clusterID string) (origin string, generation int) {
	origin, rest, _ := strings.Cut(clusterID, "-")
	if _, err := fmt.Sscanf(rest, "%d-", &generation); err != nil {
		return clusterID, 0
	}
	return origin, generation
}

// IsReplaced reports whether a cluster was lost and another one was recovered from it.
func IsReplaced(clusterID, by string) bool {
	lost, generation := Lineage(clusterID)
	origin, later := Lineage(by)
	return lost == origin && generation < later
}
