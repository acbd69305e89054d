package resp

import (
	"context"
	"net"
	"time"

	"holdfast/fsm"
	"holdfast/resp/internal/guess"
)

// guestRole says what a client is that has not sent AUTH.
type guestRole interface {
	// firstName returns the name of its user.
	firstName() string

	// isOpen reports whether it needs no password.
	isOpen() bool
}

// loginRole lets clients in. A node knows the passwords, and an agent asks the nodes.
type loginRole interface {
	guestRole

	// protectedError tells a client why protected mode keeps it out.
	protectedError() error

	// authenticate logs a connection in. With needsPassword, a user without a password is an error.
	authenticate(c *conn, name, password string, needsPassword bool) error

	// checkPassword returns the user with this name and password, for a client of another protocol.
	checkPassword(ctx context.Context, client net.Addr, name, password string) (*fsm.User, error)

	// confirm repeats a provisional login with the present users, if the next command needs that.
	confirm(c *conn, next *row) error

	// learnRights asks for the present rights of a connection's user, and reports whether they have come. A node has no need to.
	learnRights(c *conn, kind waitKind) bool

	// These are methods of Node. No client of an agent has a ticket.
	RevokeTickets(ctx context.Context, name, user string) error
	RevokeAppliedTickets(ctx context.Context, name, user string) error
}

func (*nodeRole) firstName() string { return "default" }

func (r *nodeRole) isOpen() bool {
	user := r.server.accounts.user("default")
	return user.Enabled && user.NoPass
}

func (*nodeRole) protectedError() error { return errProtected }

func (r *nodeRole) authenticate(c *conn, name, password string, needsPassword bool) error {
	if needsPassword && r.server.accounts.user(name).NoPass {
		return errNoPassword
	}
	return c.login.byPassword(name, password)
}

func (r *nodeRole) checkPassword(ctx context.Context, client net.Addr, name, password string) (*fsm.User, error) {
	return r.server.accounts.login(ctx, client, name, password)
}

func (*nodeRole) confirm(c *conn, next *row) error {
	if next.isHarmless() {
		return nil
	}
	readsStale := c.readOnly && next.Flags&fsm.ReadOnly != 0
	return c.confirmLogin(readsStale)
}

func (*nodeRole) learnRights(*conn, waitKind) bool { return false }

func (r *agentRole) firstName() string { return r.upstream.UserName() }

func (r *agentRole) isOpen() bool { return r.upstream.LoggedIn() }

func (*agentRole) protectedError() error { return errProtectedAgent }

func (r *agentRole) authenticate(c *conn, name, password string, needsPassword bool) error {
	accounts := &r.server.accounts
	store, err := accounts.loginThrough(c.waits.begin(forReply), r.upstream, c.nc.RemoteAddr(), name, password)
	c.waits.end(forReply)
	if err != nil {
		return err
	}
	if needsPassword && accounts.user(name).NoPass { // the agent may have heard of the user only now
		store.Leave()
		return errNoPassword
	}
	if err := c.login.byUpstream(store, name); err != nil {
		return err
	}
	c.useStore(store)
	return nil
}

// checkPassword fails with CLUSTERDOWN if no node answers soon.
func (r *agentRole) checkPassword(ctx context.Context, client net.Addr, name, password string) (*fsm.User, error) {
	ctx, cancel := context.WithTimeout(ctx, guess.LongestDelay+time.Second)
	defer cancel()
	store, err := r.server.accounts.loginThrough(ctx, r.upstream, client, name, password)
	if err != nil {
		return nil, err
	}
	store.Leave()
	if user := r.server.accounts.user(name); user != nil {
		return user, nil
	}
	return nil, errWrongPass
}

// confirm waits until a node has said what the agent's own user may do.
func (r *agentRole) confirm(c *conn, next *row) error {
	needsNames := next.full == "sentinel|masters" // they come from a node, with the users
	if next.isHarmless() && !needsNames {
		return nil
	}
	_, err := r.upstream.LearnUsers(c.waits.begin(forStep))
	c.waits.end(forStep)
	if err != nil {
		return err
	}
	err = c.restart()
	c.login.provisional = false
	return err
}

// learnRights is needed because an agent hears of changes only every few seconds.
func (*agentRole) learnRights(c *conn, kind waitKind) bool {
	err := c.login.upstream().LearnRights(c.waits.begin(kind))
	c.waits.end(kind)
	return err == nil
}

func (*agentRole) RevokeTickets(context.Context, string, string) error { return nil }

func (*agentRole) RevokeAppliedTickets(context.Context, string, string) error { return nil }
