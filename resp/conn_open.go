package resp

import (
	"holdfast/fsm"
)

// open prepares a connection for its first command: the TLS handshake, the login by certificate, the checks of
// protected mode, and at the Sentinel port the wait for a master.
func (c *conn) open() error {
	secure, ok := c.nc.(tlsConn)
	if ok {
		if err := c.handshake(secure); err != nil {
			return err
		}
		if !c.login.authenticated {
			c.server.clients.endHandshake(c.socket)
		}
	}
	unknown := c.login.isProtected() && !c.server.accounts.current.Load()
	if unknown {
		// Before protected mode refuses the client, check whether this node has missed a newly set password.
		c.server.accounts.learnUsers(c.ctx)
	}
	var err error
	if ok || unknown || c.login.mayBecomeGuest() {
		err = c.restart()
	}
	if c.login.isProtected() {
		c.server.stats.rejected.Add(1)
		c.server.limitedLog.Warn("client refused: protected mode is on and there is no password", "client", c.nc.RemoteAddr().String())
		c.closeAfterReply()
		err = c.server.role.protectedError()
	}
	if err != nil {
		c.answer(errorReply(err))
		return c.out.flush()
	}
	if c.port == sentinelPort {
		return c.awaitMaster()
	}
	return nil
}

// restart returns the connection's login and Store to their state before AUTH.
func (c *conn) restart() error {
	c.useStore(c.server.store)
	return c.login.restart()
}

// useStore switches a connection at an agent to the Store of another user.
func (c *conn) useStore(store Store) {
	if store != c.login.store {
		c.watch.lose(c.login.store) // a WATCH belongs to the earlier user's Store, so the next EXEC has to abort
	}
	c.locks.useStore(store)
	c.login.useStore(store, c.subs.need)
}

var errProtectedAgent = fsm.NewError("DENIED", "this agent serves only clients on its own machine, because they need no password: start it with --protected-mode no to serve others")

// errProtected is Redis's error for protected mode, reworded to name Holdfast's settings.
var errProtected = fsm.NewError("DENIED", "Redis is running in protected mode because protected mode is enabled and no password is set for the default user. "+
	"In this mode connections are only accepted from the loopback interface. "+
	"If you want to connect from external computers to Redis you may adopt one of the following solutions: "+
	"1) Set a password for the default user, with the '--requirepass' option of every node or by sending 'CONFIG SET requirepass' from the loopback interface. "+
	"2) Disable protected mode by sending the command 'CONFIG SET protected-mode no' from the loopback interface, "+
	"however MAKE SURE that the nodes are not publicly accessible from internet if you do so. "+
	"3) Disable it with the '--protected-mode no' option, HOLDFAST_PROTECTED_MODE=no in the environment, or 'protected-mode no' in the configuration file, and restart the nodes. "+
	"NOTE: You only need to do one of the above things in order for the server to start accepting connections from the outside.")
