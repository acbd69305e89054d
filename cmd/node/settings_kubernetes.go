package main

import (
	"fmt"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/statefulset"
)

// followStatefulSet implements --stateful-set: it makes the cluster's membership follow the replica count of this pod's
// Kubernetes StatefulSet.
func followStatefulSet(c *cluster.Config) error {
	set, err := statefulset.OfPod(c.ID)
	if err != nil {
		return fmt.Errorf("stateful-set: %w", err)
	}
	c.Replicas = set.Replicas
	return nil
}
