package cluster

import (
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// Status describes the cluster as this node sees it. It asks no other node.
func (n *Node) Status() status.Status {
	s := n.Membership()
	s.Role = "follower"
	s.DiskErr = n.logHealth.Unfit()
	s.AppliedIndex = n.machine.Index()
	s.PendingWrites = n.outbox.Pending()
	s.Agents = n.countAgents()
	s.Counts = n.machine.Counts()
	s.Memory = n.machine.Memory()
	s.LogAhead = n.clocks.logAhead(n.machine.Clock())
	s.ClockSetBack = time.Duration(n.machine.ClockSetBack()) * time.Millisecond
	s.Version = n.version()
	for _, m := range s.Members {
		if s.Version < fsm.LatestVersion && m.Allows <= s.Version {
			s.HeldBackBy = append(s.HeldBackBy, m.ID)
		}
	}
	v2 := s.Version >= fsm.Version2
	s.LimitsMemory, s.LimitsEncodings, s.KnowsMoves = v2, v2, v2
	for _, clients := range n.machine.Waiters() {
		s.Waiting += clients
	}
	for db := range n.machine.Databases() {
		if keys, expires := n.machine.Keys(db); keys > 0 || db == 0 {
			ttl := time.Duration(n.machine.MeanTTL(db, max(n.now(), n.machine.Clock()))) * time.Millisecond
			s.Keys = append(s.Keys, status.Keys{DB: db, Keys: keys, Expires: expires, FieldExpires: n.machine.FieldExpires(db), MeanTTL: ttl})
		}
	}
	if c := n.credentials.Load(); c != nil {
		s.CertificateExpires = c.Expires
	}
	n.snapshots.mu.Lock()
	s.SnapshotIndex, s.LastSave = n.snapshots.index, n.snapshots.last
	s.Saving, s.LastSaveErr = n.snapshots.saving, n.snapshots.lastErr
	s.SaveBegan, s.SaveTook, s.Saves = n.snapshots.began, n.snapshots.took, n.snapshots.saves
	n.snapshots.mu.Unlock()

	r := n.raft()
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

// Measures returns what only monitoring needs. Unlike Status, it makes a system call.
func (n *Node) Measures() status.Measures {
	m := status.Measures{Commit: n.commits.Histogram(), Fsync: n.fsyncs.Histogram(), Elections: n.history.Won()}
	if fs, ok := n.config.FS.(interface {
		Space(string) (free, size uint64)
	}); ok {
		m.DiskFree, m.DiskSize = fs.Space(n.config.Dir)
	}
	return m
}

// synced is called after each write to the log.
func (n *Node) synced(event string, since time.Time) {
	n.fsyncs.Add(time.Since(since))
	n.took(event, since)
}

// Membership returns the part of Status that says which nodes there are, and which one leads. It does not wait for the
// keyspace, which a script can hold for half a second.
func (n *Node) Membership() status.Status {
	leader, _ := n.leader.current()
	consistency, diverged := n.quarantine.status()
	s := status.Status{NodeID: n.identity.NodeID, ClusterID: n.clusterID(), LeaderID: leader, Consistency: consistency, Events: n.history.Events()}
	s.Version = n.reachedVersion()
	s.MaxStaged = n.machine.MaxStaged()
	s.RoundTrip = time.Duration(n.distance.Load())
	for _, server := range n.members() {
		m := n.memberStatus(server)
		m.Leader = m.ID == leader
		m.Diverged = diverged[m.ID] || m.Self && s.Diverged
		s.Members = append(s.Members, m)
	}
	s.Spare = n.knownFacts(&s).FailuresTolerated()
	return s
}

func (n *Node) memberStatus(server raft.Server) status.Member {
	id := string(server.ID)
	m := status.Member{ID: id, Bus: busOf(server), Voter: server.Suffrage == raft.Voter}
	if id == n.identity.NodeID {
		m.Self, m.Reachable = true, true
		m.Client, m.ClientTLS = n.client(), n.clientTLS()
		m.Allows = n.allowedVersion()
	} else if p := n.peers.get(id); p != nil {
		p.mu.Lock()
		m.Reachable = p.link != nil
		m.Client, m.ClientTLS = p.said.Client, p.said.ClientTLS
		if p.link != nil {
			m.Allows = p.link.peer.allows()
		}
		p.mu.Unlock()
	}
	m.ClockSkew, _, m.ClockKnown = n.clocks.skew(id, n.identity.NodeID)
	return m
}

// PrefixStats returns what SESSION STATS shows, from this node's copy.
func (n *Node) PrefixStats() []fsm.PrefixStats { return n.machine.PrefixStats() }
