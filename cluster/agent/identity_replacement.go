package agent

import (
	"cmp"
	"slices"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
)

// restoredAfter is how long an agent's cluster must be silent before the agent takes one that was restored from it at
// only some of its addresses. It is longer than an election or a restart, during which a staging copy could answer at a
// reused address.
const restoredAfter = 10 * time.Second

// replacement returns the cluster that has taken the place of the agent's own, or "". named has the ids that the addresses
// have reported. Members come and go, so some addresses may be silent forever. A cluster is therefore the replacement if no
// other answers, and
//
//   - it answers at the address of every last member, or
//   - at every configured address, if those are at least as many as a majority of the members, or
//   - it was restored from the agent's cluster, and answers at a configured address or at those of a majority of the members.
func (f *search) replacement(own string, named []string) string {
	if !f.settled || f.current != nil || own == "" || len(named) == 0 {
		return ""
	}
	other := named[0]
	f.mu.Lock()
	last, hasLeft := f.lastWelcome, slices.Contains(f.former, other)
	f.mu.Unlock()
	if hasLeft || originOf(other) == originOf(own) || slices.ContainsFunc(named, func(id string) bool { return id != other }) {
		return ""
	}
	answering := func(addresses []string) (found []*node) {
		for _, address := range addresses {
			if n := f.answers[address]; f.clusterOf(n) == other {
				found = append(found, n)
			}
		}
		return found
	}
	configured, members := answering(f.agent.config.Nodes), answering(last.Addresses)
	majority := max(last.members, len(last.Addresses))/2 + 1
	isAtAllMembers := len(members) >= majority && len(members) == len(last.Addresses)
	isAtAllConfigured := len(configured) >= majority && len(configured) == len(f.agent.config.Nodes)
	if isAtAllMembers || isAtAllConfigured {
		return other
	}
	isRestored := slices.ContainsFunc(slices.Concat(configured, members), func(n *node) bool {
		return n.monitorConn != nil && originOf(restoredFrom(&n.monitorConn.welcome)) == originOf(cmp.Or(restoredFrom(&last), own))
	})
	if isRestored && (len(configured) > 0 || len(members) >= majority) && time.Since(f.begun) >= restoredAfter {
		return other
	}
	return ""
}

func originOf(cluster string) string {
	origin, _ := status.Lineage(cluster)
	return origin
}

// restoredFrom returns the id of the original cluster from whose backups a node's cluster descends, or "".
func restoredFrom(w *welcome) string {
	for _, setting := range w.Settings {
		if setting.Name == agentproto.RestoredFrom {
			return setting.Value
		}
	}
	return ""
}
