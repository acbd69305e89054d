package cluster

import (
	"context"

	"holdfast/fsm"
)

// RegisterAgent enters the incarnation of a user's agent in the log. See [agents.Service.RegisterAgent].
func (n *Node) RegisterAgent(ctx context.Context, name, user string) (incarnation uint64, err error) {
	return n.agents.RegisterAgent(ctx, name, user)
}

// CheckAgent checks that an incarnation belongs to the agent with a name.
func (n *Node) CheckAgent(ctx context.Context, name string, incarnation uint64) error {
	return n.agents.CheckAgent(ctx, name, incarnation)
}

// ForgetAgent removes an agent's incarnation.
func (n *Node) ForgetAgent(ctx context.Context, name string) error {
	return n.agents.ForgetAgent(ctx, name)
}

// WriteForAgent is like Write for requests that have the ids of an agent. See [agents.Service.WriteForAgent].
func (n *Node) WriteForAgent(ctx context.Context, group fsm.AgentGroup, limit int) (replies []fsm.Reply, err error) {
	return n.agents.WriteForAgent(ctx, group, limit)
}

// RenewTicket prolongs the ticket of an agent with a name for a user, and returns its number, or 0 if it has none. See
// [agents.Service.RenewTicket].
func (n *Node) RenewTicket(ctx context.Context, name, user string, issue bool) (ticket uint64, err error) {
	return n.agents.RenewTicket(ctx, name, user, issue)
}

// HasTicket reports whether this node's state has the ticket of an agent for a user.
func (n *Node) HasTicket(name, user string, ticket uint64) bool {
	return n.agents.HasTicket(name, user, ticket)
}

// RevokeTickets ends the ticket of an agent for a user, or those of all agents if name is "". See
// [agents.Service.RevokeTickets].
func (n *Node) RevokeTickets(ctx context.Context, name, user string) error {
	return n.agents.RevokeTickets(ctx, name, user)
}

// RevokeAppliedTickets is RevokeTickets for the tickets in this node's state. See [agents.Service.RevokeAppliedTickets].
func (n *Node) RevokeAppliedTickets(ctx context.Context, name, user string) error {
	return n.agents.RevokeAppliedTickets(ctx, name, user)
}

// AnswersFor calls hear with the answers to the clients of an agent's incarnation that have waited: first with those of
// the last seconds, and then with each new one, perhaps twice. See [blocking.Waiters.AnswersFor].
func (n *Node) AnswersFor(incarnation uint64, hear func(number uint64, reply fsm.Reply)) (stop func()) {
	return n.waiters.AnswersFor(incarnation, hear)
}

// TryPath sends a message to the leader and back, for an agent that compares its nodes. See [trial.Runner.TryPath].
func (n *Node) TryPath(ctx context.Context, ballast, onlyNode bool) error {
	return n.trials.TryPath(ctx, ballast, onlyNode)
}
