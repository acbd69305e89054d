package resp

import (
	"holdfast/fsm"
)

// open does what comes before the first command: the handshake of TLS, the login by certificate,
// protected mode, and at the Sentinel port the check for a master.
func (c *conn) open() error {
	secure, ok := c.nc.(tlsConn)
	if ok {
		certificate, err := c.handshake(secure, c.in.deadline(c.silence()))
		if err != nil {
			return err
		}
		c.login.certificate = certificate
	}
	unknown := c.login.isProtected() && !c.server.accounts.current.Load()
	if unknown {
		c.server.accounts.learnUsers(c.ctx) // there may be a password that this node has missed
	}
	var err error
	if ok || unknown {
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

// restart makes the connection what it was before AUTH.
func (c *conn) restart() error {
	c.useStore(c.server.store)
	return c.login.restart()
}

// useStore makes the connection go on as another user of an agent.
func (c *conn) useStore(store Store) {
	if store != c.login.store {
		c.watch.lose(c.login.store) // it belongs to the earlier user's requests
	}
	c.login.useStore(store, c.subs.need)
}

var errProtectedAgent = fsm.NewError("DENIED", "this agent serves only clients on its own machine, because they need no password: start it with --protected-mode no to serve others")

// errProtected is Redis's error, with the settings of this program.
var errProtected = fsm.NewError("DENIED", "Redis is running in protected mode because protected mode is enabled and no password is set for the default user. "+
	"In this mode connections are only accepted from the loopback interface. "+
	"If you want to connect from external computers to Redis you may adopt one of the following solutions: "+
	"1) Set a password for the default user, with the '--requirepass' option of every node or by sending 'CONFIG SET requirepass' from the loopback interface. "+
	"2) Disable protected mode by sending the command 'CONFIG SET protected-mode no' from the loopback interface, "+
	"however MAKE SURE that the nodes are not publicly accessible from internet if you do so. "+
	"3) Disable it with the '--protected-mode no' option, HOLDFAST_PROTECTED_MODE=no in the environment, or 'protected-mode no' in the configuration file, and restart the nodes. "+
	"NOTE: You only need to do one of the above things in order for the server to start accepting connections from the outside.")
