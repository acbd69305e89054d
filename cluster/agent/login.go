package agent

import (
	"context"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
)

// credentials identify a User: the same name with another password is another User.
type credentials struct {
	name, password string
	own            bool // this is the agent's own user, whose password comes from Config.Password
}

// maxPasswordBytes is the longest argument that a node accepts before a login.
const maxPasswordBytes = 16 << 10

// Login has a node check a name and a password, on every call, and returns the User for them. The caller must call
// Leave on the result when it is done.
func (u *User) Login(ctx context.Context, name, password string) (*User, error) {
	if len(name) > maxPasswordBytes || len(password) > maxPasswordBytes {
		return nil, errWrongPass
	}
	a, who := u.agent, credentials{name: name, password: password}
	if known := a.join(who, false); known != nil {
		if err := known.verifyShared(ctx); err != nil {
			known.leave(false)
			return nil, err
		}
		return known, nil
	}
	c, err := a.connectWithPassword(ctx, who)
	if err != nil {
		return nil, err
	}
	other := a.join(who, true)
	other.adopt(c)
	notify(other.wakeMaintain)
	return other, nil
}

func (a *Agent) connectWithPassword(ctx context.Context, who credentials) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, a.config.Timeout)
	defer cancel()
	return a.connect(ctx, login{credentials: who})
}

// verifyShared has a node check the user's password, with one check for all concurrent logins of the user. A login
// shares only a check that is sent after the login has arrived.
func (u *User) verifyShared(ctx context.Context) error {
	if u.rotated.Load() || u.refused.Load() {
		// This password is likely to be refused, which takes a node seconds. Check it separately, because logins that
		// queue for a shared check would add up those delays.
		return u.verify(ctx)
	}
	_, _, err := u.logins.do(ctx, 1, nil)
	return err
}

func (u *User) sendLogins(ctx context.Context, count int, _ []byte) (batchResult, error) {
	return batchResult{replies: make([]fsm.Reply, count)}, u.verify(ctx)
}

// verify has a node check the user's password. It borrows a pooled connection, so an application that logs in for each
// request opens no new ones. A password that was wrong last time gets a connection of its own, because the node delays
// its answer to a wrong password for seconds.
func (u *User) verify(ctx context.Context) error {
	auth, err := u.agent.authCommand(u.credentials)
	switch {
	case err != nil:
	case u.rotated.Load() || u.refused.Load():
		err = u.verifyAlone(ctx)
	default:
		var sent bool
		sent, err = u.refresh(ctx, auth...)
		if sent && err == errNoAnswer && u.agent.config.Timeout <= loginTimeout {
			// The timeout is too short for the delayed answer to a wrong password, so assume one. With a longer timeout
			// the node is merely slow, and must not get a new connection for each check.
			u.rotated.Store(true)
		}
	}
	if err == nil || isRefusal(err) {
		u.rotated.Store(err != nil)
	}
	return err
}

// verifyAlone checks the password on a new connection. A lagging node may provisionally accept a removed password, and
// the client would then count as logged in. verifyAlone therefore also sends TICKET, which a node
// answers only once its ACL users are up to date.
func (u *User) verifyAlone(ctx context.Context) error {
	c, err := u.agent.connectWithPassword(ctx, u.credentials)
	if err != nil {
		return err
	}
	if u.ticket.Load() != 0 && c.runID != "" {
		err = c.within(ctx, exchangeOf(agentproto.NameTicket, u.identity(), new([]byte)))
	}
	switch {
	case err == nil:
		u.adopt(c)
		return nil
	case isBroken(err):
		err = u.agent.nodes.timeoutError()
	case errcode.Has(err, "NOAUTH"):
		err = errWrongPass
	}
	c.Close()
	return err
}

// refresh sends AGENT OPEN to learn the user's permissions and the node's settings. If a command is given, it precedes
// AGENT OPEN, and its error is returned. sent reports whether a node may have received an attempt that it did not
// answer.
func (u *User) refresh(ctx context.Context, command ...string) (sent bool, err error) {
	return u.pooled(ctx, func(c *conn) error {
		refused, err := u.agent.open(c, command...)
		if err != nil {
			return err
		}
		u.agent.learn(&c.welcome)
		return refused
	})
}

func (u *User) login() login { return login{u.credentials, u.secret, u.ticket.Load()} }

// LoggedIn reports whether the nodes accept the user, by its ticket or its password.
func (u *User) LoggedIn() bool { return !u.refused.Load() }

// renewTicket obtains or extends the user's ticket, which replaces the password on new connections to any node. Without
// a ticket, a failover would wait for the nodes' login throttle whenever another client of this agent guesses passwords.
// A ticket ends with the password for which it was issued, and expires like a registration.
func (u *User) renewTicket() error {
	if u.ticket.Load() == 0 {
		rights := u.Users().Get(u.name)
		if u.rotated.Load() || u.own && u.agent.anonymous.Load() || rights != nil && rights.NoPass {
			return nil // the nodes would issue no ticket
		}
		if err := u.verify(u.ctx); err != nil {
			return err
		}
	}
	_, err := u.pooled(u.ctx, func(c *conn) error {
		if c.runID == "" {
			return nil
		}
		answer, err := c.ask(agentproto.NameTicket, u.identity())
		if err == nil {
			ticket, _ := agentproto.DecodeNumber(answer) // a malformed answer counts as no ticket
			u.ticket.Store(uint64(ticket))
		}
		return err
	})
	return err
}

// identity returns an encoded agentproto.Identity with the secret under which the user has its registration and ticket.
func (u *User) identity() []byte { return agentproto.Identity{Secret: u.secret}.Encode() }
