package agent

import (
	"context"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
)

// credentials identify a User.
type credentials struct {
	name, password string
	own            bool // the agent's own user, whose password comes from Config.Password
}

// maxPasswordBytes is the longest argument that a node takes before a login.
const maxPasswordBytes = 16 << 10

// Login returns the keyspace for another user. The nodes check the password each time. Leave has to be called when it is not
// needed any more.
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
	notify(other.wakeKeeper)
	return other, nil
}

func (a *Agent) connectWithPassword(ctx context.Context, who credentials) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, a.config.Timeout)
	defer cancel()
	return a.connect(ctx, login{credentials: who})
}

// verifyShared is verify, with one check for the logins that wait together. That is sent after they have all arrived.
func (u *User) verifyShared(ctx context.Context) error {
	if u.rotated.Load() || u.refused.Load() {
		return u.verify(ctx) // a refusal takes seconds, which must not add up
	}
	_, _, err := u.logins.do(ctx, 1, nil)
	return err
}

func (u *User) sendLogins(ctx context.Context, count int, _ []byte) (outcome, error) {
	return outcome{replies: make([]fsm.Reply, count)}, u.verify(ctx)
}

// verify has a node check the user's password. It borrows a connection for that, so a login per request opens none. A password
// that was wrong last time gets its own, because the node holds that connection for seconds.
func (u *User) verify(ctx context.Context) error {
	auth, err := u.agent.authCommand(u.credentials)
	switch {
	case err != nil:
	case u.rotated.Load() || u.refused.Load():
		err = u.verifyAlone(ctx)
	default:
		var sent bool
		sent, err = u.refresh(ctx, auth...)
		if sent && err == errNoAnswer { // a healthy node answers only wrong passwords late
			u.rotated.Store(true)
		}
	}
	if err == nil || isRefusal(err) {
		u.rotated.Store(err != nil)
	}
	return err
}

// verifyAlone checks the password on a new connection. A node that is behind may still accept a removed one for the time being,
// and the ticket would make that login last. So a message follows that the node answers only with the present users.
func (u *User) verifyAlone(ctx context.Context) error {
	c, err := u.agent.connectWithPassword(ctx, u.credentials)
	if err != nil {
		return err
	}
	if u.ticket.Load() != 0 && c.process != "" {
		err = c.within(ctx, question(agentproto.NameTicket, u.identity(), new([]byte)))
	}
	switch {
	case err == nil:
		u.adopt(c)
		return nil
	case isBroken(err):
		err = u.agent.nodes.whyLate()
	case errcode.Has(err, "NOAUTH"):
		err = errWrongPass
	}
	c.Close()
	return err
}

// refresh learns the user's rights and the node's settings, after a command if there is one. sent is as for retry.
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

// LoggedIn reports whether the nodes let the user in, by its ticket or its password.
func (u *User) LoggedIn() bool { return !u.refused.Load() }

// renewTicket gets or prolongs what stands in for the password on the user's further connections, at any node. Without it, a
// rotation would cut off clients that are logged in, whereas Redis lets them be. The nodes give a ticket only for a valid
// password, and forget it like a registration.
func (u *User) renewTicket() error {
	if u.ticket.Load() == 0 {
		if u.rotated.Load() || u.own && u.agent.anonymous.Load() {
			return nil
		}
		if err := u.verify(u.ctx); err != nil {
			return err
		}
	}
	_, err := u.pooled(u.ctx, func(c *conn) error {
		if c.process == "" {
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

// identity is the message that names this user's registration and ticket.
func (u *User) identity() []byte { return agentproto.Identity{Secret: u.secret}.Encode() }

const (
	keepInterval  = 5 * time.Second  // between two uses of a quiet user's last connection, so that no middlebox forgets it
	renewInterval = 15 * time.Second // the cluster forgets a registration or a ticket after a minute
)

// keep holds on to what the user has at the cluster, and finds out what it has lost there, even while no client sends anything.
func (u *User) keep() {
	if _, err := u.agent.nodes.wait(u.ctx); err != nil {
		return
	}
	ticker := time.NewTicker(keepInterval)
	defer ticker.Stop()
	var renewed time.Time
	for {
		select {
		case <-u.wakeKeeper:
		case <-ticker.C:
			u.checkLogin()
		case <-u.ctx.Done():
			return
		}
		if u.LoggedIn() && time.Since(renewed) >= renewInterval {
			if err := u.renewTicket(); err == nil {
				renewed = time.Now()
			}
		}
		u.keepWriting()
	}
}

// checkLogin also tries the agent's own password, so that an operator hears of a missed rotation before the next restart.
func (u *User) checkLogin() {
	switch {
	case u.agent.nodes.whyLate() == outbox.ErrNoLeader:
		// The node cannot judge a password now, and one before protocol 2 would refuse READONLY reads after an AUTH.
		u.refresh(u.ctx)
	case u.own:
		if err := u.verify(u.ctx); err != nil && !errcode.Has(err, "CLUSTERDOWN") && !u.agent.anonymous.Load() {
			u.agent.limitedLog.Error("the agent's own login fails; check --user and its password", "user", u.name, "reason", err)
		}
	case u.ticket.Load() != 0 && !u.rotated.Load():
		u.verify(u.ctx) // so that verifyAlone guards the ticket once the password is gone
	case u.LoggedIn():
		u.refresh(u.ctx) // grow notes a refusal
	}
}
