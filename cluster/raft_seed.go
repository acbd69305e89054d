package cluster

import (
	"runtime/debug"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/formation"
	"holdfast/cluster/internal/snapshot"
)

// bootstrap gives the founder's empty storage its first configuration, and the seed if there is one.
func (n *Node) bootstrap(config *raft.Config, first *formation.Seed) error {
	disk := n.dir.Storage
	alone := raft.Configuration{Servers: []raft.Server{{ID: config.LocalID, Address: raft.ServerAddress(n.address.Advertised())}}}
	if first == nil {
		return raft.BootstrapCluster(config, disk.Log, disk.Stable, disk.Snapshots, n.transport, alone)
	}
	// The log stays empty: with an entry 1, raft would replicate that in the place of the snapshot.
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
	debug.FreeOSMemory() // raft loads the snapshot next
	n.env.Log.Info("backup stored as the first snapshot", "keys", first.Keys)
	return nil
}
