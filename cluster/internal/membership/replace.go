package membership

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
)

// askVoters sends every other voter an RPC, and returns all voters with whether each has answered. This node counts as
// present.
func (m *Manager) askVoters() (voters []member.Presence) {
	others, _ := m.Group.OtherVoters()
	ctx, cancel := context.WithTimeout(m.Ctx, m.Scaled(bus.QueryTimeout))
	defer cancel()
	answered := map[string]bool{}
	for l := range bus.CallAll(ctx, m.Peers.Links(others), rpc.Term, nil) {
		answered[l.Peer.NodeID] = true
	}
	for _, id := range others {
		voters = append(voters, member.Presence{ID: id, Voter: true, Present: answered[id]})
	}
	return append(voters, member.Presence{ID: m.NodeID, Voter: true, Present: true})
}

// makeRoom reports whether the non-voter with the given id may be promoted to voter. If a voter has been absent for
// long enough, makeRoom demotes that voter first: see member.Absences.MakeRoom.
func (m *Manager) makeRoom(r consensus.Raft, absent member.Absences, replacement string) bool {
	id, promote := absent.MakeRoom(m.askVoters(), 2*m.ElectionTimeout, time.Now())
	if id == "" {
		return promote
	}
	if m.Index.ConfirmLeadership() != nil {
		return false
	}
	m.Log.Warn("absent voter replaced; it is a non-voter until it returns", "member", id, "replacement", replacement)
	return m.commitOwn(r, change{kind: status.Demote, id: id, why: "absent; replaced by " + replacement})
}

// removeAbsent removes the non-voters that have had no link to this leader for member.RemoveAfter.
func (m *Manager) removeAbsent(servers []raft.Server, absent member.Absences) {
	var members []member.Presence
	for _, server := range servers {
		id := string(server.ID)
		members = append(members, member.Presence{ID: id, Voter: server.Suffrage == raft.Voter, Present: m.Peers.Link(id) != nil})
	}
	for _, id := range absent.Expired(members, m.BootstrapExpect, 4*m.ElectionTimeout+configTimeout, time.Now()) {
		if err := m.removeMember(id, "absent for too long"); err != nil {
			m.LimitedLog.Warn("absent non-voter not removed", "member", id, "error", err)
		}
	}
}
