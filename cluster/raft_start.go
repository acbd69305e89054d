package cluster

import (
	"fmt"
	"math"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bootstrap"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/transport"
)

// joinOrBootstrap joins a new node to an existing cluster, or bootstraps one with other new nodes, and then starts
// raft.
func (n *Node) joinOrBootstrap() {
	clusterID, bootstrapper, first, err := n.bootstrap.Enter(n.env.Ctx)
	if err == nil {
		err = n.unlessClosing(func() error {
			if err := n.dir.Create(clusterID); err != nil {
				return err
			}
			return n.startRaft(bootstrapper, first)
		})
		err = n.dir.Explain(err)
	}
	if err != nil && !n.env.IsClosing() {
		n.fail(err)
	}
}

// unlessClosing runs the startup step start, or returns ErrClosed if the node is closing. Close waits for a running
// step, so that it closes whatever the step opens.
func (n *Node) unlessClosing(start func() error) error {
	select {
	case n.lifecycle.starting <- struct{}{}:
		defer n.lifecycle.starting.Unlock()
		return start()
	case <-n.env.Ctx.Done():
		return ErrClosed
	}
}

// startRaft starts raft on the open storage, and then the node's other parts. bootstrapper is true for the node that
// bootstraps a new cluster. The parameter first, unless nil, holds that cluster's initial state.
func (n *Node) startRaft(bootstrapper bool, first *bootstrap.Seed) error {
	disk := n.dir.Storage
	n.dir.Health.Fatal = n.fail // not earlier, because the node must not close while its storage is being opened
	if err := n.dir.Health.Failure(); err != nil {
		return err
	}
	disk.SyncLate(func() bool {
		r := n.group.Raft()
		return r != nil && r.State() == raft.Leader
	})
	disk.TrackCommit(n.group.CommitIndex)
	n.quarantine.Load()
	n.transport.Start()
	config := n.raftConfig()
	if bootstrapper {
		if err := n.bootstrapStorage(config, first); err != nil {
			return fmt.Errorf("bootstrap the cluster: %w", err)
		}
	}
	_, last, err := disk.Position()
	if err != nil {
		return err
	}
	n.applier.StartsAfter(last)
	if last < n.dir.AdmittedAt() {
		config.HeartbeatTimeout, config.ElectionTimeout = consensus.Never, consensus.Never
	}
	if err := n.dir.RecordMembership(); err != nil {
		return err
	}
	if bootstrapper {
		n.auditBootstrap(first)
	}
	log := disk.ForRaft(func() uint64 {
		if r := n.group.Raft(); r != nil {
			return r.AppliedIndex()
		}
		return 0
	})
	r, err := raft.NewRaft(config, n.applier, n.transport.WatchLog(log), disk.StableForRaft(), disk.AtStart(), n.transport)
	if err != nil {
		return fmt.Errorf("start from %s: %w", n.config.Dir, err)
	}
	n.group.Publish(r)
	n.startParts()
	n.env.Log.Info("started", "cluster", n.dir.ClusterID(), "bus", n.address.Advertised(), "applied", n.machine.Index())
	return nil
}

func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.env.NodeID)
	c.HeartbeatTimeout = n.config.ElectionTimeout
	c.ElectionTimeout = n.config.ElectionTimeout
	// Raft's leader lease can be long, because no read relies on it. With a shorter one, healthy leaders on busy
	// machines step down.
	c.LeaderLeaseTimeout = n.config.ElectionTimeout
	c.MaxAppendEntries = transport.MaxAppendEntries
	c.TrailingLogs = n.config.TrailingLogs
	// Raft must not take snapshots on its own, because package snapshot schedules them. A huge SnapshotThreshold alone
	// does not prevent that, since raft's count of new entries underflows when the log is empty.
	c.SnapshotThreshold = 1 << 62
	c.SnapshotInterval = math.MaxInt64 / 2
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	c.Logger = consensus.Logger(n.env.LimitedLog)
	return c
}
