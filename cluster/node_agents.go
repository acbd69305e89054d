package cluster

import (
	"context"

	"holdfast/cluster/internal/degradation"
	"holdfast/fsm"
)

// RegisterAgent commits the registration of the agent called name; user is the ACL user as which the agent is logged
// in. It returns the incarnation, the number with which the agent's request ids begin. See
// [agents.Service.RegisterAgent].
func (n *Node) RegisterAgent(ctx context.Context, name, user string) (incarnation uint64, err error) {
	return n.agents.RegisterAgent(ctx, name, user)
}

// Agents returns how many agents are registered in this node's copy of the state. An agent counts once for each set of
// credentials under which it writes, and for a minute after it was killed. Agents takes constant time and never blocks.
func (n *Node) Agents() int { return n.machine.Agents() }

// CheckAgent returns nil if incarnation is the present registration of the named agent. See
// [agents.Service.CheckAgent].
func (n *Node) CheckAgent(ctx context.Context, name string, incarnation uint64) error {
	return n.agents.CheckAgent(ctx, name, incarnation)
}

// ForgetAgent removes the registration of the named agent, and with it the agent's saved replies.
func (n *Node) ForgetAgent(ctx context.Context, name string) error {
	return n.agents.ForgetAgent(ctx, name)
}

// WriteForAgent is like Write for a batch of requests that already carry an agent's ids. See
// [agents.Service.WriteForAgent].
func (n *Node) WriteForAgent(ctx context.Context, group fsm.AgentGroup, limit int) (replies []fsm.Reply, err error) {
	return n.agents.WriteForAgent(ctx, group, limit)
}

// RenewAgent extends the named agent's registration, and the named ticket of an ACL user, without a log entry. It returns
// their numbers, with 0 for one that it has not extended. See [agents.Service.RenewAgent].
func (n *Node) RenewAgent(name, ticketName, user string) (incarnation, ticket uint64, err error) {
	return n.agents.RenewAgent(name, ticketName, user)
}

// RenewTicket issues or extends the named ticket, with which an agent may reconnect as an ACL user. It returns the
// ticket's number, or 0 if there is no room for it. See [agents.Service.RenewTicket].
func (n *Node) RenewTicket(ctx context.Context, name, user string) (ticket uint64, err error) {
	return n.agents.RenewTicket(ctx, name, user)
}

// HasTicket reports whether, in this node's copy of the state, the named ticket of an ACL user has the given number.
func (n *Node) HasTicket(name, user string, ticket uint64) bool {
	return n.agents.HasTicket(name, user, ticket)
}

// RevokeTickets revokes the named ticket of an ACL user, or all of that user's tickets if name is "". See
// [agents.Service.RevokeTickets].
func (n *Node) RevokeTickets(ctx context.Context, name, user string) error {
	return n.agents.RevokeTickets(ctx, name, user)
}

// AnswersFor subscribes onReply to the replies for the blocked clients of the agent with this incarnation, until stop
// is called. It first replays the replies of the last seconds, and then delivers each new one, possibly twice. See
// [blocking.Waiters.AnswersFor].
func (n *Node) AnswersFor(incarnation uint64, onReply func(number uint64, reply fsm.Reply)) (stop func()) {
	return n.waiters.AnswersFor(incarnation, onReply)
}

// TryPath probes the path that a command takes from this node to the leader and back, for an agent that compares the
// latency of its nodes. padded enlarges the message, and onlyNode says that the agent can reach no other node. See
// [probe.Runner.ProbePath].
func (n *Node) TryPath(ctx context.Context, padded, onlyNode bool) error {
	return n.probes.ProbePath(ctx, padded, onlyNode)
}

// IsSuspect reports whether the leader has lately found this node, or one of its links, slower than the others. It is
// true some seconds before the node counts as degraded. See [degradation.Blames].
func (n *Node) IsSuspect() bool { return degradation.Blames(n.probes.Suspects(), n.env.NodeID) }
