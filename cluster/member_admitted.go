package cluster

import (
	"time"

	"github.com/hashicorp/raft"
)

// A node that catches up reads the configurations from before its admission. If the cluster has grown
// from this node, one of them has it as the only voter, and raft would win an election there without
// asking anybody. So a new member's raft starts with timeouts that never pass.
const never = 100 * 365 * 24 * time.Hour

// beforeAdmission reports whether this node's configuration may be such an old one. It ends before the
// leader can promote the node, because a follower that never times out also refuses to vote.
func (n *Node) beforeAdmission() bool {
	r := n.raft()
	if r == nil {
		return false
	}
	last, admitted := r.LastIndex(), n.admittedAt.Load()
	return last < admitted && (last+caughtUp < admitted || len(n.members()) <= 1)
}

// allowElections gives raft its timeouts once the node is past its admission.
func (n *Node) allowElections(r *raft.Raft) {
	c := r.ReloadableConfig()
	if c.HeartbeatTimeout != never || n.beforeAdmission() {
		return
	}
	c.HeartbeatTimeout, c.ElectionTimeout = n.config.ElectionTimeout, n.config.ElectionTimeout
	if err := r.ReloadConfig(c); err != nil {
		n.fail(err)
	}
}
