package agent

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
)

// foreignNode records that a login has found a node outside the agent's cluster. A node that refuses the agent's own
// user reveals its cluster only when a client logs in, so the agent's search for a usable node relies on this record.
type foreignNode struct {
	cluster string // id of the node's cluster; "" if it is not a member of any
	at      time.Time
}

// admit takes the result of a login at n, and fails with an unfitError if the node is not in the agent's cluster. Every
// connection is checked, because the process behind an address can change at any time. On success, c.cluster is the
// agent's cluster.
func (s *nodes) admit(n *node, c *conn, err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == errNoMember:
		s.foreignNodes[n.address] = foreignNode{at: time.Now()}
		return err
	case err != nil:
		return err
	case s.cluster == "":
		s.cluster = c.cluster
	case c.cluster != "" && c.cluster != s.cluster:
		c.Close()
		s.foreignNodes[n.address] = foreignNode{c.cluster, time.Now()}
		return unfitError{fmt.Errorf("it belongs to cluster %s, not to %s", c.cluster, s.cluster)}
	}
	c.cluster = s.cluster
	clear(s.foreignNodes)
	return nil
}

func (s *nodes) clusterID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cluster
}

func (s *nodes) foreignNode(address string) foreignNode {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.foreignNodes[address]
}

// adopt makes a cluster the agent's own, and fails the blocked clients of the previous one. It is called while no node
// is in use.
func (s *nodes) adopt(cluster string) {
	s.mu.Lock()
	old := s.cluster
	if cluster == "" || cluster == old {
		s.mu.Unlock()
		return
	}
	s.cluster, s.lastWelcome.Addresses = cluster, nil
	s.former = append(s.former, old)
	s.mu.Unlock()
	switch {
	case old == "":
		return
	case status.IsReplaced(old, cluster):
		s.agent.config.Logger.Warn("the cluster was recovered; following its successor", "old", old, "new", cluster)
	default:
		s.agent.config.Logger.Warn("a new cluster has replaced the old one; switching to it", "old", old, "new", cluster)
	}
	for _, u := range s.agent.allUsers() {
		u.blocking.unblock(outbox.ErrUncertain) // the previous cluster may already have run these clients' blocking commands
	}
}

// clusterOf returns the cluster id of a node that has answered during the search for a node, or "" if the id is
// unknown.
func (f *search) clusterOf(n *node) string {
	switch {
	case n == nil:
		return ""
	case n.monitorConn == nil:
		return f.foreignNode(n.address).cluster
	}
	return n.monitorConn.cluster
}

// isOf reports whether a node has accepted the agent's login and may belong to the given cluster. An unknown cluster
// id, on either side, matches every cluster.
func (f *search) isOf(n *node, cluster string) bool {
	return n.monitorConn != nil && (cluster == "" || n.monitorConn.cluster == "" || n.monitorConn.cluster == cluster)
}

// mayBeStaleSingleton reports whether a node claims to be its cluster's only member, while another node reports more
// members or has yet to answer. Such a node may run from a VM snapshot taken before the cluster grew. It then leads a
// cluster of one, and if its bus is back on a loopback address, the real members cannot reach it to stop it.
func (f *search) mayBeStaleSingleton(n *node, cluster string) bool {
	if n.monitorConn.welcome.members != 1 {
		return false
	}
	for _, other := range f.answers {
		if other != nil && f.isOf(other, cluster) && other.monitorConn.welcome.members > 1 {
			return true
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.settled || f.current != nil && f.nodes.cluster == cluster && f.lastWelcome.members > 1
}

// cluster returns the id of the cluster whose nodes the agent may use:
//
//   - If every address reports the same cluster, it is that one, unless the agent's own cluster has replaced it in a
//     recovery.
//   - If the agent's own cluster is silent and another has taken its place, it is that one: see search.replacement.
//   - Otherwise it is the agent's own cluster or, at startup, the one that most addresses report. If a node reports
//     that this cluster was recovered under a new id, it is the latest such id.
//
// The id is "" while no node has reported one. decided is false while the answers so far allow no choice.
func (f *search) cluster() (id string, decided bool) {
	var named []string
	for _, address := range f.addresses {
		if id := f.clusterOf(f.answers[address]); id != "" {
			named = append(named, id)
		}
	}
	id = f.clusterID()
	if len(named) == len(f.addresses) && !slices.ContainsFunc(named, func(id string) bool { return id != named[0] }) &&
		!status.IsReplaced(named[0], id) {
		return named[0], true
	}
	if other := f.replacement(id, named); other != "" {
		return other, true
	}
	if id == "" && len(named) > 0 {
		var votes int
		id, votes = mostFrequentCluster(named)
		if id == "" && f.settled {
			f.explain(status.OtherCluster, "the addresses in --nodes belong to different clusters")
			f.agent.limitedLog.Error("the addresses in --nodes belong to different clusters; list only nodes of one", "nodes", f.describe())
		}
		if id == "" || !f.settled && 2*votes <= len(f.addresses) {
			return "", false
		}
	}
	for _, other := range named {
		if status.IsReplaced(id, other) {
			id = other
		}
	}
	return id, true
}

// mostFrequentCluster returns the most frequent cluster id and its count, or "" after a tie. The ids that a cluster gets through
// recoveries count as its original id.
func mostFrequentCluster(clusters []string) (most string, votes int) {
	counts := map[string]int{}
	for _, id := range clusters {
		origin, _ := status.Lineage(id)
		counts[origin]++
		switch {
		case counts[origin] > votes:
			most, votes = id, counts[origin]
		case counts[origin] == votes:
			most = ""
		}
	}
	return most, votes
}

// reportForeignNodes explains, in the log and in the error for clients, that the agent has no node because the nodes
// that answer belong to another cluster.
func (f *search) reportForeignNodes(cluster string) {
	if !f.settled {
		return
	}
	for _, n := range f.answers {
		if id := f.clusterOf(n); id != "" && id != cluster {
			f.explain(status.OtherCluster, n.address+" belongs to another cluster")
			f.agent.limitedLog.Warn("skipping nodes of another cluster; if it replaces this agent's cluster, restart the agent",
				"cluster", cluster, "nodes", f.describe())
			return
		}
	}
}

// describe lists each address with its cluster id, for the log.
func (f *search) describe() string {
	var all []string
	for _, address := range f.addresses {
		all = append(all, address+"="+cmp.Or(f.clusterOf(f.answers[address]), "unknown"))
	}
	return strings.Join(all, " ")
}
