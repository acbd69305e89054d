package bootstrap

import (
	"context"
	"fmt"

	"holdfast/fsm"
)

// A cluster with Config.Seed begins with a snapshot instead of an empty log. The bootstrapping node stores the snapshot
// before it records its membership, so a crash leaves either a new node or a member with the whole seed. The other
// nodes receive it like any snapshot and become voters only then, and no client is served until enough of them are
// voters. A node that is already a member never loads the seed.

// Seed is the initial state, restored from a backup, of a cluster that this node is about to bootstrap.
type Seed struct {
	*fsm.Snapshot
	Keys int
}

// Enter blocks until this node has been admitted to a cluster or may bootstrap one, and returns the cluster's id. If
// this node bootstraps the cluster, Enter also returns the seed, if one is configured.
func (c *Coordinator) Enter(ctx context.Context) (clusterID string, bootstrapper bool, first *Seed, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.watchObjection(ctx)
	clusterID, bootstrapper, err = c.run(ctx)
	if err != nil || !bootstrapper || c.Seed == nil {
		return clusterID, bootstrapper, nil, err
	}
	c.setState("restoring a backup: this node's log has the details")
	machine, err := c.Seed(ctx)
	if err != nil {
		return "", false, nil, err
	}
	if machine.Version() > c.Versions.Allowed() {
		return "", false, nil, fmt.Errorf("the backup is of cluster version %d, above max-cluster-version %d", machine.Version(), c.Versions.Allowed())
	}
	snapshot := machine.Snapshot()
	// Repeat the discovery of the other nodes: while the backup was loading, their promises to follow this node may
	// have expired, and a cluster may have appeared.
	clusterID, bootstrapper, err = c.run(ctx)
	if err != nil || !bootstrapper {
		return clusterID, false, nil, err
	}
	return clusterID, true, &Seed{snapshot, snapshot.Keys()}, nil
}
