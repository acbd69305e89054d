package main

import (
	"fmt"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/statefulset"
)

// followStatefulSet implements --stateful-set.
func followStatefulSet(c *cluster.Config) error {
	name, _, ok := cluster.SplitOrdinal(c.ID)
	if !ok {
		return fmt.Errorf("stateful-set: id %q is no pod name of a StatefulSet, such as holdfast-0", c.ID)
	}
	set, err := statefulset.Open(name, statefulset.Account)
	if err != nil {
		return fmt.Errorf("stateful-set: %w", err)
	}
	c.Replicas = set.Replicas
	return nil
}
