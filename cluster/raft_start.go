package cluster

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/storage"
)

// form joins a new node to a cluster, or forms one with other new nodes, and starts its raft.
func (n *Node) form() {
	clusterID, founder, err := n.formation.run(n.ctx)
	if err == nil {
		n.cluster.Store(&clusterID)
		err = n.startRaft(true, founder)
	}
	if err != nil && !n.isClosing() {
		n.fail(err)
	}
}

// preflight asks the other nodes whether this one may be a member, before its raft takes part in
// elections. It returns the refusal if there is one and no member accepts this node. If the cluster
// was replaced, it does not matter that others of its nodes are back as well.
func (n *Node) preflight(ctx context.Context) error {
	if len(n.config.Join) == 0 {
		return nil
	}
	found := n.formation.discover(ctx)
	defer found.close()
	if found.err != nil && len(found.members) == 0 || isReplaced(found.err) {
		return found.err
	}
	return nil
}

// startRaft opens the storage and starts raft. fresh is true for a node that has just become a
// member, founder is true if it is the cluster's first.
func (n *Node) startRaft(fresh, founder bool) error {
	disk, err := n.openStorage(fresh)
	if err != nil {
		return err
	}
	n.storage = disk
	disk.SyncLate(func() bool {
		r := n.raft()
		return r != nil && r.State() == raft.Leader
	})
	n.quarantine.load(disk)

	n.transport = n.newTransport()
	go n.filterRPCs(n.transport.NetworkTransport.Consumer(), n.transport.direct, n.transport.requests)
	config := n.raftConfig()
	if founder {
		alone := raft.Configuration{Servers: []raft.Server{{ID: config.LocalID, Address: raft.ServerAddress(n.advertised())}}}
		if err := raft.BootstrapCluster(config, disk.Log, disk.Stable, disk.Snapshots, n.transport, alone); err != nil {
			return fmt.Errorf("found the cluster: %w", err)
		}
	}
	if fresh {
		n.identity.ClusterID = n.clusterID()
		if err := n.identity.Save(n.config.storage()); err != nil {
			return err
		}
	}
	log := disk.ForRaft(func() uint64 {
		if r := n.raft(); r != nil {
			return r.AppliedIndex()
		}
		return 0
	})
	r, err := raft.NewRaft(config, stateMachine{n}, log, disk.Stable, disk.Snapshots, n.transport)
	if err != nil {
		return fmt.Errorf("start from %s: %w", n.config.Dir, err)
	}
	n.running.Store(r)
	n.snapshots.load()
	n.followConfiguration()

	n.startRoutines(r)
	if self, _ := n.formation.addresses(); self == "" && n.config.Advertise == "" && len(n.config.Join) > 0 {
		go n.formation.findSelf(n.ctx)
	}
	if others, _ := n.otherVoters(); len(others) == 0 && n.isVoter() {
		go n.campaign("", r.CurrentTerm()) // no other node can lead, so there is nothing to wait for
	}
	n.log.Info("started", "cluster", n.clusterID(), "bus", n.advertised(), "applied", n.machine.Index())
	return nil
}

func (n *Node) openStorage(fresh bool) (*storage.Storage, error) {
	if fresh { // files of an earlier try, which ended in a crash, have never been part of a cluster
		if err := n.config.FS.RemoveAll(filepath.Join(n.config.Dir, storage.RaftDir)); err != nil {
			return nil, err
		}
	}
	return storage.Open(n.config.storage(), n.clusterID(), fresh, &n.logHealth)
}

// startRoutines starts the goroutines that run as long as this node is a member.
func (n *Node) startRoutines(r *raft.Raft) {
	observations := make(chan raft.Observation, 64)
	r.RegisterObserver(raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	}))
	go n.watchLeader(r, observations)
	go n.watchSilence(r)
	go n.watchDisks(r)
	go n.watchClocks()
	go n.watchMemory()
	go n.proposer.run()
	go n.sender.run()
	go n.reaper.run()
	go n.reconcileMembers()
	go n.snapshots.run()
	go n.watchDigests(r)
	go n.quarantine.run()
	go n.writeUsed()
	go n.register()
}

func (n *Node) newTransport() *transport {
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                stream{n.bus},
		ServerAddressProvider: addressBook{n},
		MaxPool:               maxPooled,
		// 1 disables pipelining. With pipelining, the goroutine that sends may wait for ever when a
		// follower answers with a later term (github.com/hashicorp/raft/issues/612). It would gain
		// nothing, as only one entry is in flight.
		MaxRPCsInFlight: 1,
		Timeout:         n.deliveryTimeout(),
		Logger:          raftLogger(n.log),
	})
	return &transport{
		NetworkTransport: network, direct: make(chan raft.RPC), requests: make(chan raft.RPC), closing: n.closing,
		routine: n.isRoutine, unfit: n.logHealth.Unfit, await: n.awaitNode, storage: n.storage,
		pacing: newPacing(), commitIndex: n.commitIndex, appendEntries: n.appendEntries,
	}
}

// commitIndex returns raft's commit index, or 0 while raft starts.
func (n *Node) commitIndex() uint64 {
	if r := n.raft(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// deliveryTimeout is how long a connection may deliver nothing before another one is opened.
func (n *Node) deliveryTimeout() time.Duration { return max(2*time.Second, 4*n.config.ElectionTimeout) }

func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.identity.NodeID)
	c.HeartbeatTimeout = n.config.ElectionTimeout
	c.ElectionTimeout = n.config.ElectionTimeout
	// No read relies on the leader's lease. With a shorter one, leaders on busy machines step down.
	c.LeaderLeaseTimeout = n.config.ElectionTimeout
	c.TrailingLogs = n.config.TrailingLogs
	// Raft must take no snapshots by itself: see snapshots. The threshold alone does not prevent
	// that, since raft's count of new entries underflows when the log is empty.
	c.SnapshotThreshold = 1 << 62
	c.SnapshotInterval = math.MaxInt64 / 2
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	c.Logger = raftLogger(n.log)
	return c
}

// addressBook tells raft the present address of a node. Raft's configuration only has the address
// from when the node joined. The address of an open link to the node comes first: an election must
// not wait until a name is looked up.
type addressBook struct{ n *Node }

func (b addressBook) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if l := b.n.peers.link(string(id)); l != nil {
		return raft.ServerAddress(l.address()), nil
	}
	if address := b.n.peers.address(string(id)); address != "" {
		return raft.ServerAddress(address), nil
	}
	if server, ok := b.n.member(string(id)); ok {
		return server.Address, nil
	}
	return "", fmt.Errorf("no address of node %s", id)
}
