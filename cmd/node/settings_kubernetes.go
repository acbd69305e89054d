package main

import (
	"fmt"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/statefulset"
)

// followStatefulSet implements --stateful-set.
func followStatefulSet(c *cluster.Config) error {
	set, err := statefulSetOf(c.ID)
	if err != nil {
		return fmt.Errorf("stateful-set: %w", err)
	}
	c.Replicas = set.Replicas
	return nil
}

func statefulSetOf(id string) (statefulset.Set, error) {
	name, _, ok := cluster.SplitOrdinal(id)
	if !ok {
		return statefulset.Set{}, fmt.Errorf("id %q is no pod name of a StatefulSet, such as holdfast-0", id)
	}
	return statefulset.Open(name, statefulset.Account)
}
