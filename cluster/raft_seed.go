package cluster

import (
	"log/slog"
	"runtime/debug"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bootstrap"
	"holdfast/cluster/internal/snapshot"
	"holdfast/internal/audit"
)

// bootstrapStorage initializes the empty storage of the node that bootstraps a cluster, with a Raft configuration of
// only this node. If first is not nil, it stores that initial state as the first snapshot.
func (n *Node) bootstrapStorage(config *raft.Config, first *bootstrap.Seed) error {
	disk := n.dir.Storage
	alone := raft.Configuration{Servers: []raft.Server{{ID: config.LocalID, Address: raft.ServerAddress(n.address.Advertised())}}}
	if first == nil {
		return raft.BootstrapCluster(config, disk.Log, disk.Stable, disk.Snapshots, n.transport, alone)
	}
	// The log must stay empty: if it had an entry 1, raft would replicate that entry instead of the snapshot.
	const term = 1
	if err := disk.Stable.SetUint64([]byte("CurrentTerm"), term); err != nil {
		return err
	}
	sink, err := disk.Snapshots.Create(raft.SnapshotVersionMax, max(first.Index(), 1), term, alone, 1, n.transport)
	if err != nil {
		return err
	}
	if err := (snapshot.File{Snapshot: first.Snapshot}).Persist(sink); err != nil {
		return err
	}
	first.Release()
	debug.FreeOSMemory() // return the initial state's memory before raft loads the snapshot again
	n.env.Log.Info("backup stored as the first snapshot", "keys", first.Keys)
	return nil
}

// auditBootstrap records that this node has become the first member of a cluster, which is restored unless first is nil.
func (n *Node) auditBootstrap(first *bootstrap.Seed) {
	e := audit.OfCluster(n.env.NodeID, "cluster|create",
		slog.String("member", n.env.NodeID), slog.String("address", n.address.Advertised()), slog.String("cluster", n.dir.ClusterID()))
	if first != nil {
		e.Action = "cluster|restore"
		e.Details = append(e.Details, slog.Int("keys", first.Keys))
	}
	audit.Write(n.env.Log, e)
}
