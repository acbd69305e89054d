package cluster

import (
	"context"
	"math/rand/v2"
	"net"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/agents"
	"holdfast/cluster/internal/apply"
	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/blocking"
	"holdfast/cluster/internal/bootstrap"
	"holdfast/cluster/internal/broadcast"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/clock"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/events"
	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/healthcheck"
	"holdfast/cluster/internal/leadership"
	"holdfast/cluster/internal/maxmemory"
	"holdfast/cluster/internal/membership"
	"holdfast/cluster/internal/offer"
	"holdfast/cluster/internal/peerfilter"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/probe"
	"holdfast/cluster/internal/propose"
	"holdfast/cluster/internal/read"
	"holdfast/cluster/internal/readindex"
	"holdfast/cluster/internal/repair"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/slowness"
	"holdfast/cluster/internal/snapshot"
	"holdfast/cluster/internal/transport"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/internal/write"
	"holdfast/cluster/lograte"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// newNode creates the parts of a node from the lowest layer to the highest, so each depends only on parts created
// before it. Only callbacks lead to higher layers: for example, the outbox wakes the writer, and the health checker
// calls Status, to which most parts contribute.
func newNode(config Config, dir *datadir.Dir, socket net.Listener) *Node {
	ctx, cancel := context.WithCancel(context.Background())
	n := &Node{
		config: config, dir: dir, machine: fsm.New(), listener: &listenerProxy{},
		lifecycle: lifecycle{starting: base.NewMutex(), cancel: cancel, done: make(chan struct{})},
	}
	log := config.Logger.With("node", dir.NodeID())
	n.env = &base.Env{
		NodeID: dir.NodeID(), Boot: rand.Uint64() | 1, Started: time.Now(), Log: log, LimitedLog: lograte.Limit(log),
		Ctx: ctx, Stopping: n.lifecycle.ending.Load, Fail: n.fail,
		ElectionTimeout: config.ElectionTimeout, CommitTimeout: config.CommitTimeout,
	}
	dir.Health.Latency = n.synced
	dir.Health.StallAfter = leadership.StallTimeouts * config.ElectionTimeout
	n.machine.OnScript = n.watchScript
	n.machine.ReceivedHere = n.receivedHere
	n.outbox = outbox.New(config.CommitTimeout, config.MaxPendingBytes, func() { n.writer.Wake() })
	n.wireReplication(socket)
	n.wireRequests()
	n.wireControl()
	return n
}

// wireReplication creates the parts for connections between nodes, those that track the state of this node and its
// peers, and raft's transport.
func (n *Node) wireReplication(socket net.Listener) {
	n.address = bus.NewAddress(bus.AddressDeps{
		Env: n.env, Listening: socket.Addr(), Bus: n.config.Bus, Announce: n.config.Announce, Listen: n.config.Client,
		ListenTLS: n.config.ClientTLS, Advertise: n.config.Advertise, Join: n.config.Join,
		DataListeners: n.config.DataListeners, SentinelListeners: n.config.SentinelListeners,
		BootstrapExpect: n.config.BootstrapExpect,
	})
	n.bus = bus.New(bus.Deps{
		Env: n.env, Address: n.address, Socket: socket, LoadCredentials: n.config.Credentials,
		CheckPlain: n.config.CheckPlainPeer, MaxHandshakes: n.config.MaxHandshakes, Connect: n.config.Dial,
	})
	n.peers = bus.NewPeers(bus.PeersDeps{Env: n.env, Bus: n.bus})
	n.SetMemory(n.config.Memory)
	n.group = consensus.New(consensus.Deps{Env: n.env, Dir: n.dir})
	n.leader = route.NewLeader(route.LeaderDeps{Env: n.env, Bus: n.bus, Peers: n.peers})
	n.distance = route.NewDistance(route.DistanceDeps{
		Env: n.env, Peers: n.peers, Group: n.group, Leader: n.leader, OwnWrite: n.dir.Health.TypicalWrite, Wakeups: n.config.Wakeups,
	})
	n.replica = replica.New(replica.Deps{Env: n.env, Dir: n.dir, Leader: n.leader, Machine: n.machine})
	n.versions = version.New(version.Deps{
		Env: n.env, Dir: n.dir, Peers: n.peers, Group: n.group, Machine: n.machine,
		MaxClusterVersion: n.config.MaxClusterVersion, RollbackWindow: n.config.RollbackWindow, Clock: n.config.Clock,
	})
	n.forks = forkguard.New(forkguard.Deps{Env: n.env, Dir: n.dir, Group: n.group, Leader: n.leader})
	n.peerStatus = peerstatus.New(peerstatus.Deps{
		Env: n.env, Dir: n.dir, Bus: n.bus, Peers: n.peers, Group: n.group, Replica: n.replica, Forks: n.forks,
		Machine: n.machine, CopyDetector: &n.copyDetector,
	})
	n.timeline = events.New(events.Deps{Env: n.env, Bus: n.bus, Peers: n.peers})
	n.probes = probe.New(probe.Deps{Env: n.env, Dir: n.dir, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader})
	n.clocks = clock.New(clock.Deps{
		Env: n.env, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader, Distance: n.distance,
		Machine: n.machine, Own: n.config.Clock, MaxClockSkew: n.config.MaxClockSkew,
	})
	n.snapshots = snapshot.New(snapshot.Deps{
		Env: n.env, Dir: n.dir, Bus: n.bus, Peers: n.peers, Group: n.group, Replica: n.replica, Machine: n.machine,
		SnapshotBytes: n.config.SnapshotBytes, MemoryShort: n.config.MemoryShort, TrailingLogs: n.config.TrailingLogs,
	})
	n.offers = offer.New(offer.Deps{
		Env: n.env, Peers: n.peers, Group: n.group, Distance: n.distance, Replica: n.replica, Machine: n.machine,
		WaitDurable: func(index uint64) error { return n.dir.Storage.WaitDurable(index) },
	})
	n.provenance = repair.NewProvenance(repair.ProvenanceDeps{Env: n.env, Dir: n.dir, Replica: n.replica})
	n.transport = transport.New(transport.Deps{
		Env: n.env, Dir: n.dir, Address: n.address, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader,
		Distance: n.distance, Replica: n.replica, Versions: n.versions, Forks: n.forks, PeerStatus: n.peerStatus,
		Snapshots: n.snapshots, Provenance: n.provenance, Offers: n.offers, Machine: n.machine, CopyDetector: &n.copyDetector,
	})
}

// wireRequests creates the parts that carry out the requests of clients and agents.
func (n *Node) wireRequests() {
	n.proposer = propose.New(propose.Deps{
		Env: n.env, Dir: n.dir, Bus: n.bus, Group: n.group, Leader: n.leader, Distance: n.distance, Replica: n.replica,
		Versions: n.versions, Clocks: n.clocks, Machine: n.machine, Outbox: n.outbox,
		MaxEntryBytes: n.config.MaxEntryBytes,
	})
	n.index = readindex.New(readindex.Deps{
		Env: n.env, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader, Distance: n.distance,
		Replica: n.replica, Clocks: n.clocks, Offers: n.offers, Transport: n.transport, Machine: n.machine,
		UnsafeLocalReads: n.config.UnsafeLocalReads,
	})
	n.reader = read.New(read.Deps{
		Env: n.env, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader, Distance: n.distance,
		Replica: n.replica, PeerStatus: n.peerStatus, Clocks: n.clocks, Transport: n.transport, Proposer: n.proposer,
		Index: n.index, Machine: n.machine, Outbox: n.outbox, Seeded: n.config.Seed != nil,
		FirstUsers: n.config.FirstUsers,
	})
	n.writer = write.New(write.Deps{
		Env: n.env, Bus: n.bus, Peers: n.peers, Leader: n.leader, Distance: n.distance, Replica: n.replica,
		Versions: n.versions, Clocks: n.clocks, Proposer: n.proposer, Index: n.index, Reader: n.reader,
		Machine: n.machine, Outbox: n.outbox, MaxEntryBytes: n.config.MaxEntryBytes,
	})
	n.agents = agents.New(agents.Deps{
		Env: n.env, Dir: n.dir, Bus: n.bus, Leader: n.leader, Replica: n.replica, Proposer: n.proposer, Index: n.index,
		Reader: n.reader, Writer: n.writer, Machine: n.machine,
	})
	n.waiters = blocking.New(blocking.Deps{
		Env: n.env, Dir: n.dir, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader, Versions: n.versions,
		Writer: n.writer, Machine: n.machine, Outbox: n.outbox,
	})
	n.broadcasts = broadcast.New(broadcast.Deps{Env: n.env, Listener: n.listener, Bus: n.bus, Peers: n.peers, Group: n.group})
	n.bus.Register(rpc.Poll, bus.Waits, n.polled.handle)
	n.clocks.CorrectLogWith(n.proposer.ProposeAndWait)
}

// wireControl creates the parts that manage leadership, membership and health, and finally raft's FSM, which notifies
// most other parts.
func (n *Node) wireControl() {
	n.limiter = maxmemory.New(maxmemory.Deps{
		Env: n.env, Peers: n.peers, Group: n.group, Leader: n.leader, Replica: n.replica, Versions: n.versions,
		Writer: n.writer, Machine: n.machine, OnShare: n.setMemoryShare,
		OnUse: n.config.MemoryUsed, Fragmentation: n.config.Fragmentation,
	})
	n.leadership = leadership.New(leadership.Deps{
		Env: n.env, Dir: n.dir, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader, Distance: n.distance,
		Replica: n.replica, Forks: n.forks, PeerStatus: n.peerStatus, Timeline: n.timeline, Probes: n.probes, Clocks: n.clocks,
		Transport: n.transport, Proposer: n.proposer, Writer: n.writer, Scale: n.config.scale(n.env.NodeID),
		ProcessorUse: n.config.ProcessorUse,
	})
	n.quarantine = repair.New(repair.Deps{
		Env: n.env, Listener: n.listener, Dir: n.dir, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader,
		Replica: n.replica, Clocks: n.clocks, Snapshots: n.snapshots, Leadership: n.leadership, Machine: n.machine,
		MemoryShort: n.config.MemoryShort, Restoring: n.config.Restoring, DigestInterval: n.config.DigestInterval,
		Provenance: n.provenance,
	})
	n.peerFilter = peerfilter.New(peerfilter.Deps{
		Env: n.env, Dir: n.dir, Address: n.address, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader,
		Versions: n.versions, Index: n.index, CopyDetector: &n.copyDetector,
		Orchestrated: n.config.Replicas != nil, BootstrapExpect: n.config.BootstrapExpect, SeedSettings: n.config.SeedSettings,
	})
	n.bootstrap = bootstrap.New(bootstrap.Deps{
		Env: n.env, Dir: n.dir, Address: n.address, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader,
		Versions: n.versions, PeerFilter: n.peerFilter, Machine: n.machine, Scale: n.config.scale(n.env.NodeID), Join: n.config.Join,
		BootstrapForce: n.config.BootstrapForce, BootstrapExpect: n.config.BootstrapExpect,
		FirstUsers: n.config.FirstUsers, Seed: n.config.Seed, SeedSettings: n.config.SeedSettings, SeedSettingsOf: n.config.SeedSettingsOf,
		Objection: n.config.Objection,
	})
	n.slowness = slowness.New(slowness.Deps{
		Env: n.env, Dir: n.dir, Peers: n.peers, Group: n.group, Replica: n.replica, Timeline: n.timeline, Clocks: n.clocks,
		Outbox: n.outbox, Writes: n.fsyncs.Histogram, Commits: n.proposer.CommitTimes, Greedy: func() health.Greedy { return n.checker.Greedy() },
		ProbeIdleDisk: n.config.ProbeIdleDisk,
	})
	n.checker = healthcheck.New(healthcheck.Deps{
		Env: n.env, Dir: n.dir, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader, Replica: n.replica,
		Forks: n.forks, PeerStatus: n.peerStatus, Clocks: n.clocks, Snapshots: n.snapshots, Index: n.index, Probes: n.probes,
		Writer: n.writer, Bootstrap: n.bootstrap, Machine: n.machine, Outbox: n.outbox, Status: n.Status, Distance: n.distance,
		Slowness: n.slowness, Opponents: n.provenance.Opponents, SegmentBytes: n.config.SegmentBytes, MaxClockSkew: n.config.MaxClockSkew,
		DigestInterval: n.config.DigestInterval, BootstrapExpect: n.config.BootstrapExpect,
	})
	n.membership = membership.New(membership.Deps{
		Env: n.env, Dir: n.dir, Bus: n.bus, Peers: n.peers, Group: n.group, Leader: n.leader, Replica: n.replica,
		Versions: n.versions, Timeline: n.timeline, Clocks: n.clocks, Proposer: n.proposer, Index: n.index, PeerFilter: n.peerFilter,
		Bootstrap: n.bootstrap, Machine: n.machine, Scale: n.config.scale(n.env.NodeID), Ready: n.checker.Ready,
		HandOver: n.leadership.Transfer.Within, BootstrapExpect: n.config.BootstrapExpect,
		Replicas: n.config.Replicas, Writer: n.writer, StatesDiffer: n.quarantine.StatesDiffer,
	})
	n.applier = apply.New(apply.Deps{
		Env: n.env, Listener: n.listener, Dir: n.dir, Group: n.group, Leader: n.leader, Replica: n.replica,
		Versions: n.versions, Snapshots: n.snapshots, Proposer: n.proposer, Waiters: n.waiters, Quarantine: n.quarantine,
		Writer: n.writer, Slowness: n.slowness, Machine: n.machine, Restoring: n.config.Restoring,
	})
}

// startParts starts the goroutines that run as long as this node is a member.
func (n *Node) startParts() {
	n.snapshots.Start()
	n.membership.Start()
	n.leadership.Start()
	n.clocks.Start()
	n.peerStatus.Start()
	n.proposer.Start()
	n.index.Start()
	n.writer.Start()
	n.agents.Start()
	n.waiters.Start()
	n.broadcasts.Start(n.dir.AtStart.LastIndex == 0)
	n.limiter.Start()
	n.quarantine.Start()
	n.slowness.Start()
	n.bootstrap.Start()
}

// SetMemory replaces Config.Memory in the running node. The cluster's maxmemory follows within seconds.
func (n *Node) SetMemory(m Memory) { n.peers.SetOwnMemory(bus.Memory(m)) }

// setMemoryShare passes this node's share of its host's memory, in bytes, to the snapshot scheduler and to
// Config.MemoryShare.
func (n *Node) setMemoryShare(bytes int64) {
	n.snapshots.SetMemory(bytes)
	n.config.MemoryShare(bytes)
}
