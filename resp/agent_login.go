package resp

import (
	"context"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// ticket stands in for a password on further connections of an agent: see AgentStore.RenewTicket.
type ticket struct {
	name   string // of the agent
	number uint64 // 0 if the connection has not logged in with a ticket
}

var (
	errNoTicket    = fsm.NewError("FORGOTTEN", "this ticket has expired or was revoked")
	errLaterTicket = fsm.NewError("CLUSTERDOWN", "this node has not caught up with a leader; the command did not run")
)

// agentTicket renews the ticket of the connection's user, and answers with its number, or 0. A new one takes a password that is
// valid now, so whoever has lost both cannot get back in. The message is the agent's secret.
func agentTicket(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeIdentity(message)
	if err != nil || len(m.Secret) < agentproto.MinSecretBytes {
		return nil, errAgentMessage
	}
	// After a freeze, this node may get the message before it hears that the password is gone.
	ctx, cancel := context.WithTimeout(c.ctx, learnTimeout)
	defer cancel()
	if _, err := c.login.store.LearnUsers(ctx); err != nil {
		return nil, err
	}
	exists := c.login.refresh()
	valid := exists && c.login.user.Enabled && !c.login.user.NoPass && hasPasswordHash(c.login.user, c.login.password)
	number, err := c.server.node.RenewTicket(c.ctx, agentName(m.Secret), c.login.user.Name, valid)
	return agentproto.Number(number).Encode(), err
}

// agentResume logs in with a ticket.
func agentResume(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeResume(message)
	if err != nil {
		return nil, errAgentMessage
	}
	return nil, c.login.byTicket(c.server.node, m.User, ticket{agentName(m.Secret), m.Ticket})
}

// admits reports whether a ticket lets a user in, who may be nil.
func (t ticket) admits(user *fsm.User, tickets AgentStore) bool {
	return t.number != 0 && user != nil && user.Enabled && tickets.HasTicket(t.name, user.Name, t.number)
}

// noteUsers makes revokeDeleted notice if one of these users is deleted.
func (a *accounts) noteUsers(users *fsm.Users) {
	for _, user := range users.All() {
		a.ticketHolders.Store(user.Name, nil)
	}
}

// revokeDeleted ends the tickets of the users that have been deleted, so that they do not hold for a new user of the same name.
func (s *Server) revokeDeleted(ctx context.Context) error {
	for key := range s.accounts.ticketHolders.Range {
		name := key.(string)
		if s.store.Users().Get(name) != nil {
			continue
		}
		if err := s.role.RevokeAppliedTickets(ctx, "", name); err != nil {
			return err
		}
		s.accounts.ticketHolders.Delete(name)
	}
	s.accounts.noteUsers(s.store.Users()) // one may have been created anew meanwhile
	return nil
}
