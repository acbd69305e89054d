package formation

import (
	"context"
	"fmt"

	"holdfast/fsm"
)

// A cluster with Config.Seed begins with a snapshot in the place of an empty log. Its founder stores that before it records
// its membership, so a crash leaves either a new node or a member with all of the seed. The others receive it like any
// snapshot, become voters only then, and no client is served before enough of them are. A member never looks at the seed.

// Seed is the first state of a cluster that this node is about to found.
type Seed struct {
	*fsm.Snapshot
	Keys int
}

// Enter returns once this node has joined or founded a cluster. For a founder it also returns the seed, if one is configured.
func (f *Formation) Enter(ctx context.Context) (clusterID string, founder bool, first *Seed, err error) {
	clusterID, founder, err = f.run(ctx)
	if err != nil || !founder || f.Seed == nil {
		return clusterID, founder, nil, err
	}
	f.setState("restoring a backup: this node's log has the details")
	machine, err := f.Seed(ctx)
	if err != nil {
		return "", false, nil, err
	}
	if machine.Version() > f.Versions.Allowed() {
		return "", false, nil, fmt.Errorf("the backup is of cluster version %d, above max-cluster-version %d", machine.Version(), f.Versions.Allowed())
	}
	snapshot := machine.Snapshot()
	// The promises have lapsed meanwhile, and a cluster may have appeared.
	clusterID, founder, err = f.run(ctx)
	if err != nil || !founder {
		return clusterID, false, nil, err
	}
	return clusterID, true, &Seed{snapshot, snapshot.Keys()}, nil
}
