package membership

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/status"
	"holdfast/cluster/tick"
)

const (
	memberInterval = 50 * time.Millisecond // period of reconcileMembers until the cluster has formed; doubled afterwards
	configTimeout  = 5 * time.Second
)

// reconcileMembers runs on every node until it closes, and keeps links to the members. At the leader it also:
//
//   - promotes non-voters that have caught up, in place of dead voters if there are any (see member.Absences);
//   - records the members' new addresses, and the data directories of members that have none on record;
//   - removes long-absent non-voters, and what the state machine retains for former members;
//   - declares the cluster formed once it has the expected number of voters.
func (m *Manager) reconcileMembers() {
	r := m.Group.Raft()
	absent := member.Absences{}
	begun := false // whether Storage.MarkBegun has recorded that the log has entries
	for {
		period := memberInterval
		if m.Replica.Formed() {
			period *= 2
		}
		select {
		case <-tick.Next(period):
		case <-m.Ctx.Done():
			return
		}
		if !begun && r.LastIndex() > 0 {
			if err := m.Dir.Storage.MarkBegun(); err != nil {
				m.Log.Error("recording that the log has begun failed", "error", err)
			} else {
				begun = true
			}
		}
		m.Group.AllowElections(r)
		// Read the registered nodes before the members. A node is a member before it registers, so in this order a new
		// node cannot look registered but not a member, as a former one does.
		registered := m.Machine.RegisteredMembers()
		servers := m.followConfiguration()
		if !m.Leader.IsSelf() || m.Dir.Health.IsFull() {
			clear(absent)
			continue
		}
		// Close the links from superseded nodes, which may have connected while there was no leader to refuse them.
		m.Bus.EndLinks(func(from bus.Hello) bool { return from.ClusterID != "" && !m.Group.IsRecorded(&from) })
		voters := 0
		for _, server := range servers {
			if server.Suffrage == raft.Voter {
				voters++
			}
			m.reconcileMember(r, server, absent)
		}
		m.removeAbsent(servers, absent)
		m.removeDepartedState(registered, servers)
		if !m.Replica.Formed() && voters >= m.BootstrapExpect {
			if err := m.declareFormed(); err != nil {
				m.LimitedLog.Warn("cluster not formed yet", "error", err)
			}
		}
	}
}

// followConfiguration keeps a link to every member of the Raft configuration, and to no other node. It returns the
// members.
func (m *Manager) followConfiguration() []raft.Server {
	servers := m.Group.Members()
	members := map[string]bool{}
	for _, server := range servers {
		id := string(server.ID)
		members[id] = true
		// The address in the Raft configuration is only a hint: a new node replays old configurations first, whose
		// addresses may have changed since.
		m.Peers.Reach(id, consensus.BusOf(server))
		if l := m.Peers.Link(id); l != nil && !m.Group.IsRecorded(&l.Peer) {
			l.Close()
		}
	}
	if len(members) > 0 { // a node that has just been admitted has no configuration yet, and must keep its links
		m.Peers.Keep(members)
	}
	return servers
}

// reconcileMember promotes a non-voter that has caught up, or updates the address and data directory on record for a
// voter.
func (m *Manager) reconcileMember(r consensus.Raft, server raft.Server, absent member.Absences) {
	id := string(server.ID)
	h := bus.Hello{NodeID: id, Directory: m.Dir.ID}
	l := m.Peers.Link(id)
	switch {
	case l != nil:
		h.Directory = l.Peer.Directory
	case id != m.NodeID:
		return
	}
	h.Bus = m.Peers.Address(id)
	address := m.recordOf(h)
	what, why := updateRecord, "its address or data directory was not on record"
	if server.Suffrage != raft.Voter {
		what, why = status.Promote, "caught up"
		if l == nil || !m.hasCaughtUp(r, l) || !m.makeRoom(r, absent, id) {
			return
		}
	} else if address == server.Address {
		return
	}
	m.admitting.Lock()
	defer m.admitting.Unlock()
	// Check the member again under the admission lock: since the Raft configuration was read, another process may have
	// been admitted under the same id.
	if present, _ := m.Group.Member(id); present == server && m.Group.IsRecorded(&h) && m.Peers.Link(id) == l {
		m.commitOwn(r, change{kind: what, id: id, address: address, why: why})
	}
}

func (m *Manager) hasCaughtUp(r consensus.Raft, l *bus.Link) bool {
	committed := r.CommitIndex()
	state, err := peerstatus.Ask(l, m.Scaled(bus.QueryTimeout))
	return err == nil && state.LastIndex+consensus.CaughtUp >= committed && state.LastTerm != 0
}

// removeDepartedState removes what the state machine retains for nodes that have left the cluster: the replies to their
// last requests.
func (m *Manager) removeDepartedState(registered []string, servers []raft.Server) {
	for _, id := range registered {
		if slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == id }) {
			continue
		}
		if err := m.Proposer.Depart(id); err != nil {
			m.LimitedLog.Warn("state of a former member not removed", "member", id, "error", err)
			return
		}
		m.Log.Info("state of a former member removed", "member", id)
	}
}
