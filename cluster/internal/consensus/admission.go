package consensus

import "time"

// CaughtUp is the maximum number of entries by which a non-voter may trail the leader when it is promoted to a voter.
const CaughtUp = 64

// Never is a timeout so long that it never expires. A new member's raft starts with it as its election timeout.
//
// A node that catches up replays the configurations from before its admission. If a node with the same id once was the
// cluster's only voter, one of them says so, and raft would win an election under that configuration without asking
// anybody.
const Never = 100 * 365 * 24 * time.Hour

// beforeAdmission reports whether raft's configuration at this node may be an obsolete one from before the node's
// admission. Until it turns false, raft keeps the election timeout Never, with which a follower also refuses to vote.
// It must therefore turn false before the leader can promote the node.
func (g *Group) beforeAdmission() bool {
	r := g.Raft()
	if r == nil {
		return false
	}
	last, admitted := r.LastIndex(), g.Dir.AdmittedAt()
	farBehind := last+CaughtUp < admitted
	return last < admitted && (farBehind || len(g.Members()) <= 1)
}

// AllowElections replaces raft's timeouts of Never with the real election timeout, once the node's log has caught up to
// about the point of its admission.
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
