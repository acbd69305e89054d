package agents

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"golang.org/x/sync/errgroup"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// A ticket lets an agent open further connections for a user that has logged in, at any node and after the password has
// changed. It is a registration under a name that only nodes can choose, so it is replicated and expires like an agent's.
const ticketPrefix = "ticket:"

// maxTicketOrigins is the number of registrations beyond which no ticket is issued. Writers need the places more.
const maxTicketOrigins = 2048

func ticketsOf(user string) string {
	sum := sha256.Sum256([]byte(user))
	return ticketPrefix + hex.EncodeToString(sum[:16]) + ":"
}

// RenewTicket prolongs the ticket of an agent with a name for a user, and returns its number, or 0 if it has none. With issue, it
// creates a missing one.
func (a *Service) RenewTicket(ctx context.Context, name, user string, issue bool) (ticket uint64, err error) {
	name = ticketsOf(user) + name
	if err := a.Index.CatchUp(ctx); err != nil {
		return 0, err
	}
	known, ok := a.Machine.Registered(base.AgentPrefix + name)
	switch {
	case !ok && issue && len(a.Machine.RegisteredNodes()) < maxTicketOrigins:
		return a.RegisterAgent(ctx, name, ticketPrefix+user)
	case !ok:
		return 0, nil
	}
	// The leader keeps what writes. This request is always the same one, so it runs once and leaves a single reply.
	nothing := fsm.Request{Calls: []fsm.Call{{Args: [][]byte{[]byte("UNWATCH"), []byte("0")}}}}
	group := fsm.AgentGroup{Agent: name, Incarnation: known.Incarnation, Again: true, Requests: []fsm.Request{nothing}, Numbers: []uint64{1}}
	_, err = a.WriteForAgent(ctx, group, 1)
	return known.Incarnation, err
}

// HasTicket reports whether this node's state has the ticket of an agent for a user.
func (a *Service) HasTicket(name, user string, ticket uint64) bool {
	return a.Machine.RegisteredAs(ticket) == base.AgentPrefix+ticketsOf(user)+name
}

// RevokeTickets ends the ticket of an agent for a user, or those of all agents if name is "". In the latter case it returns when
// every node that can be reached knows that. Every error is ErrUncertain, because the command that asks for this has already had
// other effects.
func (a *Service) RevokeTickets(ctx context.Context, name, user string) error {
	bounded, cancel := context.WithTimeout(ctx, a.CommitTimeout)
	defer cancel()
	if a.Index.CatchUp(bounded) != nil { // otherwise this node would miss the tickets that it has not applied
		return outbox.ErrUncertain
	}
	return a.RevokeAppliedTickets(ctx, name, user)
}

// RevokeAppliedTickets is RevokeTickets for the tickets in this node's state. A node that replays the deletion of a user must spare
// the later ones, which belong to a new user of the same name.
func (a *Service) RevokeAppliedTickets(ctx context.Context, name, user string) error {
	var all errgroup.Group
	all.SetLimit(64)
	prefix := base.AgentPrefix + ticketsOf(user) + name
	found := false
	for registered := range a.Machine.RegisteredNodes() {
		if strings.HasPrefix(registered, prefix) {
			found = true
			all.Go(func() error { return a.ForgetAgent(ctx, strings.TrimPrefix(registered, base.AgentPrefix)) })
		}
	}
	if err := all.Wait(); err != nil {
		return outbox.ErrUncertain
	}
	if !found || name != "" { // an agent that ends its own ticket will not use it again
		return nil
	}
	return a.Reader.Settle(ctx)
}
