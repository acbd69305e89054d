package resp

import (
	"context"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// ticket replaces a password on an agent's new connections, so that its clients survive a password rotation: see
// AgentStore.RenewTicket.
type ticket struct {
	name   string // the agent's name: see agentName
	number uint64 // the ticket's number; 0 if the connection has not logged in with a ticket
}

var (
	errNoTicket    = fsm.NewError("FORGOTTEN", "this ticket has expired or was revoked")
	errLaterTicket = fsm.NewError("CLUSTERDOWN", "this node has not caught up with a leader; the command did not run")
)

// agentTicket answers AGENT TICKET: it issues or renews the ticket of the connection's user, and returns the ticket's
// number, or 0. A new ticket requires a password that is still valid, so an agent whose ticket and password were both
// revoked cannot get back in.
func agentTicket(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeIdentity(message)
	if err != nil || len(m.Secret) < agentproto.MinSecretBytes {
		return nil, errAgentMessage
	}
	// Fetch the current ACL users first. A node that was frozen may receive AGENT TICKET before it learns that the
	// agent's password was removed.
	ctx, cancel := context.WithTimeout(c.ctx, learnTimeout)
	defer cancel()
	if _, err := c.login.store.LearnUsers(ctx); err != nil {
		return nil, err
	}
	exists := c.login.refresh()
	valid := exists && c.login.user.Enabled && !c.login.user.NoPass && hasPasswordHash(c.login.user, c.login.proof.password)
	number, err := c.server.node.RenewTicket(c.ctx, agentName(m.Secret), c.login.user.Name, valid)
	return agentproto.Number(number).Encode(), err
}

// agentResume answers AGENT RESUME, which logs the connection in with a ticket.
func agentResume(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeResume(message)
	if err != nil {
		return nil, errAgentMessage
	}
	return nil, c.login.byTicket(c.server.node, m.User, ticket{agentName(m.Secret), m.Ticket})
}

// admits reports whether the ticket is valid for a user that exists and is enabled. user may be nil.
func (t ticket) admits(user *fsm.User, tickets AgentStore) bool {
	return t.number != 0 && user != nil && user.Enabled && tickets.HasTicket(t.name, user.Name, t.number)
}

// noteUsers remembers the names of the users, so that revokeDeleted notices when one is deleted.
func (a *accounts) noteUsers(users *fsm.Users) {
	for _, user := range users.All() {
		a.ticketHolders.Store(user.Name, nil)
	}
}

// revokeDeleted revokes the tickets of deleted users, so that they are not valid for a new user of the same name.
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
	s.accounts.noteUsers(s.store.Users()) // remember the current user names, since a deleted user may have been created again meanwhile
	return nil
}
