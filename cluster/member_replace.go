package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/status"
)

// absences keeps nodes that come back under new ids from piling up as dead voters, which would raise
// the quorum until it is out of reach. A node that has caught up takes the vote of one that does not
// answer. That one stays a non-voter, so a wrong guess costs nothing: if it returns, it is promoted
// like any other. Only the goroutine of reconcileMembers uses it, at the leader.
type absences struct {
	n     *Node
	since map[string]time.Time // when a member was first missed
}

// removeAfter is how long a non-voter may be absent before it is removed from a complete cluster.
const removeAfter = time.Hour

// note records whether a member is there, and returns for how long it has not been.
func (a absences) note(id string, present bool) time.Duration {
	if present {
		delete(a.since, id)
		return 0
	}
	if _, missed := a.since[id]; !missed {
		a.since[id] = time.Now()
	}
	return time.Since(a.since[id])
}

// makeRoom demotes one absent voter, if there is any, and reports whether a node may be promoted. It
// gives a voter that has just gone the time for a restart. The demotion comes first: if the new voter
// died right after its promotion, the two dead ones could leave no majority for it.
func (a absences) makeRoom(r *raft.Raft, replacement string) bool {
	n := a.n
	absent, _ := n.otherVoters()
	ctx, cancel := context.WithTimeout(n.ctx, probeTimeout)
	defer cancel()
	for l := range callAll(ctx, n.peers.links(absent), rpcTerm, nil) {
		a.note(l.peer.NodeID, true)
		absent = slices.DeleteFunc(absent, func(id string) bool { return id == l.peer.NodeID })
	}
	for _, id := range absent {
		if a.note(id, false) >= 2*n.config.ElectionTimeout && n.confirmLeadership() == nil {
			n.log.Warn("absent voter replaced; it is a non-voter until it returns", "member", id, "replacement", replacement)
			return n.changeMember(status.Demote, id, "absent; replaced by "+replacement, r.DemoteVoter(raft.ServerID(id), 0, configTimeout))
		}
	}
	return len(absent) == 0
}

// removeReplaced removes the non-voters that have been absent for long, if the cluster has all its voters.
func (a absences) removeReplaced(servers []raft.Server, voters int) {
	n := a.n
	maps.DeleteFunc(a.since, func(id string, since time.Time) bool {
		// makeRoom decides about a voter within moments; an older note is of an earlier absence.
		server, member := n.member(id)
		return !member || server.Suffrage == raft.Voter && time.Since(since) > 4*n.config.ElectionTimeout+configTimeout
	})
	for _, server := range servers {
		id := string(server.ID)
		if server.Suffrage == raft.Voter || a.note(id, n.peers.link(id) != nil) < removeAfter || voters < n.config.BootstrapExpect {
			continue
		}
		if err := n.removeMember(id, "absent for too long"); err != nil {
			n.bus.log.Warn("absent non-voter not removed", "member", id, "error", err)
		}
	}
}
