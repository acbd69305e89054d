package cluster

import (
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/routes"
)

// Status describes the cluster as this node sees it. It asks no other node.
func (n *Node) Status() status.Status {
	s := n.Membership()
	s.Role = "follower"
	s.DiskErr = n.dir.Health.Unfit()
	s.AppliedIndex = n.machine.Index()
	s.PendingWrites = n.outbox.Pending()
	s.Agents = n.Agents()
	s.Counts = n.machine.Counts()
	s.Memory = n.machine.Memory()
	s.LogAhead = n.clocks.LogAhead(n.machine.Clock())
	s.ClockSetBack = time.Duration(n.machine.ClockSetBack()) * time.Millisecond
	s.Version = n.versions.Current()
	for _, m := range s.Members {
		if s.Version < fsm.LatestVersion && m.Allows <= s.Version {
			s.HeldBackBy = append(s.HeldBackBy, m.ID)
		}
	}
	if s.Version < fsm.LatestVersion {
		s.WindowEnd = time.UnixMilli(int64(n.versions.WindowEnd()))
		if until := n.versions.HeldUntil(); until != 0 {
			s.HeldUntil = time.UnixMilli(int64(until))
		}
	}
	v2 := s.Version >= fsm.VersionMaxMemory
	s.LimitsMemory, s.LimitsEncodings, s.KnowsMoves = v2, v2, v2
	for _, clients := range n.machine.Waiters() {
		s.Waiting += clients
	}
	s.Keys = n.reader.Keys()
	s.Loading = s.Keys == nil // the node may have lost its leader or dropped its keys since Membership looked
	s.CertificateExpires = n.bus.CertificateExpires()
	saved := n.snapshots.Report()
	s.SnapshotIndex, s.LastSave = saved.Index, saved.Taken
	s.Saving, s.LastSaveErr = saved.Saving, saved.Err
	s.SaveBegan, s.SaveTook, s.Saves = saved.Began, saved.Took, saved.Saves

	r := n.group.Raft()
	if r == nil {
		return s
	}
	s.Role = strings.ToLower(r.State().String())
	s.Term, s.CommitIndex = r.CurrentTerm(), r.CommitIndex()
	for _, m := range s.Members {
		if m.Voter {
			s.Voters++
		}
	}
	return s
}

// Measures returns the metrics that only monitoring needs, such as latency histograms and free disk space. Unlike
// Status, it makes a system call.
func (n *Node) Measures() status.Measures {
	m := status.Measures{Commit: n.proposer.CommitTimes(), Fsync: n.fsyncs.Histogram(), Elections: n.timeline.Won()}
	m.Routes = n.env.Routes.Totals(routes.TouchRead, routes.StaleRead)
	m.DiskFree, m.DiskSize = n.dir.Space()
	return m
}

// synced records the latency of a write to the log that began at since, and reports it to the Listener.
func (n *Node) synced(event string, since time.Time) {
	n.fsyncs.Add(time.Since(since))
	n.listener.TookSince(event, since)
}

// Membership returns the part of Status that lists the members and names the leader. It does not wait for the state
// machine's lock, which a script can hold for half a second.
func (n *Node) Membership() status.Status {
	leader, _ := n.leader.Current()
	consistency, diverged := n.quarantine.Status()
	s := status.Status{NodeID: n.env.NodeID, ClusterID: n.dir.ClusterID(), LeaderID: leader, Consistency: consistency, Events: n.timeline.Events()}
	s.Version = n.versions.Reached()
	s.MaxStaged = n.machine.MaxStaged()
	s.Replaying, s.Loading = n.replica.Loading(), n.reader.CannotTell()
	s.LeftBehind = n.peerStatus.LeftBehind()
	s.Overlap = n.distance.Plan()
	s.RoundTrip = s.Overlap.Trip
	for _, server := range n.group.Members() {
		m := n.memberStatus(server)
		m.Leader = m.ID == leader
		m.Diverged = diverged[m.ID] || m.Self && s.Diverged
		s.Members = append(s.Members, m)
	}
	s.Spare = n.checker.KnownFacts(&s).FailuresTolerated()
	return s
}

func (n *Node) memberStatus(server raft.Server) status.Member {
	id := string(server.ID)
	m := status.Member{ID: id, Bus: consensus.BusOf(server), Voter: server.Suffrage == raft.Voter}
	if id == n.env.NodeID {
		m.Self, m.Reachable = true, true
		m.Client, m.ClientTLS = n.address.Client(), n.address.ClientTLS()
		m.Ports = n.address.Ports()
		m.Allows = n.versions.Allowed()
	} else {
		said := n.peers.LastHello(id)
		m.Client, m.ClientTLS = said.Client, said.ClientTLS
		m.Ports = said.Ports
	}
	if l := n.peers.Link(id); l != nil {
		m.Reachable, m.Allows = true, l.Peer.Allows()
	}
	m.ClockSkew, _, m.ClockKnown = n.clocks.Skew(id)
	return m
}

// PrefixStats returns the statistics that SESSION STATS shows, from this node's copy of the keyspace.
func (n *Node) PrefixStats() []fsm.PrefixStats { return n.machine.PrefixStats() }

// AuditPolicies examines the session policies in this node's copy of the keyspace: see [fsm.Machine.AuditPolicies].
func (n *Node) AuditPolicies() []fsm.PolicyAudit { return n.machine.AuditPolicies() }

// AuditSessions examines how well the session policies in this node's copy of the keyspace protect its sessions: see
// [fsm.Machine.AuditSessions].
func (n *Node) AuditSessions(user string) fsm.SessionAudit { return n.machine.AuditSessions(user) }

// MemoryShares estimates what uses the memory of this node's copy of the keyspace: see [fsm.Machine.MemoryShares].
func (n *Node) MemoryShares() []fsm.MemoryShare { return n.machine.MemoryShares() }
