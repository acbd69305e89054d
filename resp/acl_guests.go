package resp

import (
	"context"
	"fmt"
	"net"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
	"holdfast/internal/localusers"
)

// guest is a client that has shown no credential: it has sent no AUTH, or has named an ACL user without a password. In
// protected mode, a guest has to be on this host, under an account that Config.LocalUsers admits.
type guest struct {
	address net.Addr
	peer    *localusers.Peer // nil if the permissions of the Unix socket have admitted the client: see Config.SocketAdmits
}

func newGuest(cfg *Config, nc net.Conn) guest {
	g := guest{address: nc.RemoteAddr()}
	if !isUnix(nc) || !cfg.SocketAdmits {
		g.peer = localusers.PeerOf(nc)
	}
	return g
}

// knowsGuest reports whether a guest is known to be admitted. It never blocks, so false means only that checkGuest has to
// decide.
func (a *accounts) knowsGuest(g guest) bool {
	switch gate := a.env.cfg.LocalUsers; {
	case !a.env.settings.Load().protectedMode:
		return true
	case !isLocal(g.address):
		return false
	default:
		return gate == nil || g.peer == nil || gate.Knows(g.peer)
	}
}

// checkGuest returns nil if a guest is admitted, and otherwise an error that says how to admit it.
func (a *accounts) checkGuest(ctx context.Context, g guest) error {
	switch {
	case a.knowsGuest(g):
		return nil
	case !isLocal(g.address):
		return errRemoteGuest
	}
	if err := a.env.cfg.LocalUsers.Check(ctx, g.peer); err != nil {
		return fsm.NewError("DENIED", err.Error())
	}
	return nil
}

// admitGuest is checkGuest for a guest that is about to be told the result. It logs a refusal.
func (a *accounts) admitGuest(ctx context.Context, g guest) error {
	err := a.checkGuest(ctx, g)
	if err != nil {
		a.env.limitedLog.Warn("client refused: it has no password", "client", fmt.Sprint(g.address), "error", err)
	}
	return err
}

var errRemoteGuest = fsm.NewError("DENIED", "protected mode admits a client without a password only at a loopback address: "+
	"give its ACL user a password, or set protected-mode no")

// isProtectedFrom reports whether a client is refused whatever it sends, as in Redis's protected mode: it is on another
// host, and the initial user needs no password.
func (a *accounts) isProtectedFrom(client net.Addr) bool {
	return !isLocal(client) && a.role.isOpen() && a.env.settings.Load().protectedMode
}

// Authorize checks whether a client of another protocol, such as HTTP, may run a command. A client without name and
// password is the default user at a node, and the agent's own user at an agent. The error codes are NOAUTH, WRONGPASS,
// NOPERM, DENIED for protected mode, and CLUSTERDOWN if an agent reaches no node. ctx has to carry the client's
// connection: see localusers.WithPeer.
func (s *Server) Authorize(ctx context.Context, client net.Addr, name, pass, command string) error {
	user := s.accounts.user(s.role.initialUserName())
	isGuest := true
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
		isGuest = user.NoPass // such a user accepts any password
	case !s.role.isOpen():
		return errNoAuth
	}
	if isGuest {
		if err := s.accounts.admitGuest(ctx, guest{client, localusers.PeerIn(ctx)}); err != nil {
			return err
		}
	}
	if denial := user.Check(&s.table.byFullName([]byte(command)).Command, [][]byte{[]byte(command)}); denial != nil {
		return denial
	}
	return nil
}
