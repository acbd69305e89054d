package bootstrap

import (
	"fmt"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
)

// join asks the leader, as reported by the given members, to admit this node, and returns the cluster's id. It returns
// outbox.ErrNoLeader if no member knows a leader.
func (c *Coordinator) join(members []*bus.Link) (clusterID string, err error) {
	for _, l := range members {
		if l.Peer.ClusterID != members[0].Peer.ClusterID {
			return "", &bus.Refusal{Text: fmt.Sprintf("%s--join names nodes of two clusters, %s (node %q) and %s (node %q): list nodes of only one",
				member.OtherCluster, members[0].Peer.ClusterID, members[0].Peer.NodeID, l.Peer.ClusterID, l.Peer.NodeID)}
		}
	}
	err = outbox.ErrNoLeader
	asked := map[string]bool{}
	for _, l := range members {
		if l.Peer.Leader == "" || asked[l.Peer.Leader] {
			continue
		}
		asked[l.Peer.Leader] = true
		var leader *bus.Link
		leader, err = c.Bus.DialLink(l.Peer.Leader, "", c.Scaled(bus.DialTimeout))
		if err != nil {
			continue
		}
		clusterID, err = c.askAdmission(leader)
		if err == nil {
			return clusterID, nil
		}
		if c.PeerFilter.IsFinal(err) {
			break
		}
	}
	return "", err
}

// askAdmission asks the leader at the other end of a link to admit this node, and returns the cluster's id. It closes
// the link.
func (c *Coordinator) askAdmission(leader *bus.Link) (clusterID string, err error) {
	go leader.Run()
	defer leader.Close()
	if err := c.checkReplacement(leader.Peer); err != nil {
		return "", err
	}
	// Ask for the leader's last log index with an RPC, because a hello of cluster version 2 does not carry that index.
	before, err := peerstatus.Ask(leader, c.Scaled(bus.QueryTimeout))
	if err != nil {
		return "", err
	}
	answer, err := leader.Call(rpc.Join, c.PeerFilter.Hello("").Encode(), c.CommitTimeout)
	if err != nil {
		return "", err
	}
	c.Dir.NoteAdmission(before.LastIndex)
	return string(answer), nil
}

// checkReplacement returns an error if this node must discard its superseded data directory to rejoin, and the leader
// lacks committed entries that are known to exist: those in that directory, or those of the peer that found the
// directory outdated. Joining that leader would lose the entries. A cluster that was recovered is exempt, because the
// operator has accepted the loss.
func (c *Coordinator) checkReplacement(leader bus.Hello) error {
	const see = "see docs/operate/recover.md#two-histories"
	switch old := c.Dir.Superseded; {
	case old == nil || leader.ClusterID != old.ClusterID:
	case leader.Lacks(old.Witnessed):
		return fmt.Errorf("the leader %s lacks entry %d, which another node has committed, so it runs from an old copy too (%s). Keep all directories: %s",
			leader.NodeID, old.Witnessed.Index, old.Reason, see)
	case leader.Lacks(old.Committed):
		return fmt.Errorf("the leader %s lacks entry %d, which this node has committed, so the node keeps its files and serves nobody (%s). "+
			"Keep the directory, since it may have acknowledged writes that no other node has. "+
			"To join without them, start the node with another --dir: %s", leader.NodeID, old.Committed.Index, old.Reason, see)
	}
	return nil
}
