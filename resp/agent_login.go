package resp

import (
	"context"
	"slices"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// A ticket lets an agent log further connections in without the delay that the login throttle may impose on its host. It
// stands for the one password with which it was issued, so it is neither accepted nor renewed once that is removed.

// ticketName returns the name under which the cluster stores an agent's ticket for the password with the given hash.
func ticketName(secret []byte, hash string) string {
	return agentName(slices.Concat(secret, []byte(hash)))
}

var (
	errNoTicket    = fsm.NewError("FORGOTTEN", "this ticket has expired or was revoked")
	errLaterTicket = fsm.NewError("CLUSTERDOWN", "this node has not caught up with a leader; the command did not run")
)

// agentTicket answers AGENT TICKET: it issues or renews the ticket for the connection's password, and returns the
// ticket's number, or 0 if that password is not valid any more.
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
	if !c.login.hasValidPassword() {
		return agentproto.Number(0).Encode(), nil
	}
	number, err := c.server.node.RenewTicket(c.ctx, ticketName(m.Secret, c.login.proof.password), c.login.user.Name)
	return agentproto.Number(number).Encode(), err
}

// hasValidPassword reports whether the password with which the connection has logged in would log it in again.
func (l *login) hasValidPassword() bool {
	return l.refresh() && l.user.Enabled && hasPasswordHash(l.user, l.proof.password)
}

// agentResume answers AGENT RESUME, which logs the connection in with a ticket.
func agentResume(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeResume(message)
	if err != nil {
		return nil, errAgentMessage
	}
	return nil, c.login.byTicket(c.server.node, m)
}

// byTicket authenticates an agent's connection at a node, as if it had sent the password for which its ticket stands.
func (l *login) byTicket(tickets AgentStore, m agentproto.Resume) error {
	// load this "users are up to date" flag before the user, so that the user cannot be older than the flag claims
	current := l.accounts.current.Load()
	user := l.accounts.user(m.User)
	hash, valid := passwordOfTicket(user, tickets, m)
	switch {
	case valid:
	case current:
		return errNoTicket
	default:
		return errLaterTicket
	}
	if err := l.setAuthenticated(true); err != nil {
		return err
	}
	l.provisional = !current
	l.setUser(user)
	l.setProof(proof{password: hash})
	return nil
}

// passwordOfTicket returns the hash of the password for which a ticket stands, if user is enabled and still has that
// password. user may be nil.
func passwordOfTicket(user *fsm.User, tickets AgentStore, m agentproto.Resume) (hash string, valid bool) {
	if user == nil || !user.Enabled {
		return "", false
	}
	for _, hash := range user.Passwords {
		if tickets.HasTicket(ticketName(m.Secret, hash), user.Name, m.Ticket) {
			return hash, true
		}
	}
	return "", false
}
