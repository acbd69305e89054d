package consensus

import "time"

// CaughtUp is how many entries a non-voter may be behind the leader when it becomes a voter.
const CaughtUp = 64

// Never is a timeout that does not pass.
//
// A node that catches up reads the configurations from before its admission. If the cluster has grown
// from this node, one of them has it as the only voter, and raft would win an election there without
// asking anybody. So a new member's raft starts with timeouts that never pass.
const Never = 100 * 365 * 24 * time.Hour

// beforeAdmission reports whether this node's configuration may be such an old one. It ends before the
// leader can promote the node, because a follower that never times out also refuses to vote.
func (g *Group) beforeAdmission() bool {
	r := g.Raft()
	if r == nil {
		return false
	}
	last, admitted := r.LastIndex(), g.Dir.AdmittedAt()
	farBehind := last+CaughtUp < admitted
	return last < admitted && (farBehind || len(g.Members()) <= 1)
}

// AllowElections gives raft its timeouts once the node is past its admission.
func (g *Group) AllowElections(r Raft) {
	c := r.ReloadableConfig()
	if c.HeartbeatTimeout != Never || g.beforeAdmission() {
		return
	}
	c.HeartbeatTimeout, c.ElectionTimeout = g.ElectionTimeout, g.ElectionTimeout
	if err := r.ReloadConfig(c); err != nil {
		g.Fail(err)
	}
}
