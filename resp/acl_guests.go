package resp

import (
	"context"
	"net"

	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
)

func (a *accounts) isProtectedFrom(client net.Addr) bool {
	return !isLocal(client) && a.role.isOpen() && a.env.settings.Load().protectedMode
}

// Authorize checks whether a client of another protocol, such as HTTP, may run a command. A client without name and
// password is the default user at a node, and the agent's own user at an agent. The error codes are NOAUTH, WRONGPASS,
// NOPERM, DENIED for protected mode, and CLUSTERDOWN if an agent reaches no node.
func (s *Server) Authorize(ctx context.Context, client net.Addr, name, pass, command string) error {
	user := s.accounts.user(s.role.initialUserName())
	switch {
	case name != "" || pass != "":
		if name == "" {
			name = "default"
		}
		var err error
		user, err = s.role.checkPassword(agentproto.WithClient(ctx, client.String()), client, name, pass)
		if errcode.Has(err, "WRONGPASS") {
			s.auditFailedLogin(origin{client: client.String()}, "http", name)
		}
		if err != nil {
			return err
		}
		if user.NoPass && s.accounts.isProtectedFrom(client) {
			// A user without a password accepts any password, so protected mode still applies.
			return errProtected
		}
	case !s.role.isOpen():
		return errNoAuth
	case s.accounts.isProtectedFrom(client):
		return errProtected
	}
	if denial := user.Check(&s.table.byFullName([]byte(command)).Command, [][]byte{[]byte(command)}); denial != nil {
		return denial
	}
	return nil
}
