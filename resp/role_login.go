package resp

import (
	"context"
	"net"
	"time"

	"holdfast/fsm"
	"holdfast/resp/internal/loginthrottle"
)

// guestRole says who a client is before it has sent AUTH.
type guestRole interface {
	// initialUserName returns the name of the user that a connection has before AUTH.
	initialUserName() string

	// isOpen reports whether a client may use the initial user without a password.
	isOpen() bool

	// clusterVersion returns the cluster version as far as this process, or at an agent the given Store, knows it. It
	// does not wait.
	clusterVersion(store Store) fsm.Version
}

// loginRole authenticates clients. A node knows the passwords, and an agent asks the nodes.
type loginRole interface {
	guestRole

	// protectedError returns the error for a client that protected mode refuses.
	protectedError() error

	// authenticate logs a connection in with a user name and password. With needsPassword, as for AUTH without a user
	// name, it fails if the user has no password.
	authenticate(c *conn, name, password string, needsPassword bool) error

	// checkPassword returns the user with this name and password, for a client of another protocol.
	checkPassword(ctx context.Context, client net.Addr, name, password string) (*fsm.User, error)

	// confirm rechecks a login that was checked against possibly stale ACL users (login.provisional). It skips the
	// recheck if the connection's next command, such as PING, is safe under such a login (see row.isHarmless), and would
	// have to wait for it.
	confirm(c *conn, next *row) error

	// learnRights fetches the current permissions of a connection's user from a node, and reports whether it succeeded.
	// A node has no need to, and returns false.
	learnRights(c *conn, kind waitKind) bool

	// revokeLogins ends those logins of an ACL user, at all nodes and agents, whose password has been removed: see
	// revocations. At an agent it does nothing.
	revokeLogins(ctx context.Context, user string) error
}

func (*nodeRole) initialUserName() string { return "default" }

func (r *nodeRole) isOpen() bool {
	user := r.server.accounts.user("default")
	return user.Enabled && user.NoPass
}

func (*nodeRole) protectedError() error { return errProtected }

func (r *nodeRole) authenticate(c *conn, name, password string, needsPassword bool) error {
	switch err := r.server.accounts.awaitFirstUsers(c.ctx); {
	case err != nil && c.agent.protocol2:
		return forAgent(err)
	case err != nil:
		return err
	case needsPassword && r.server.accounts.user(name).NoPass:
		return c.login.orDenied(errNoPassword)
	}
	return c.login.byPassword(name, password)
}

func (r *nodeRole) checkPassword(ctx context.Context, client net.Addr, name, password string) (*fsm.User, error) {
	if err := r.server.accounts.awaitFirstUsers(ctx); err != nil {
		return nil, err
	}
	return r.server.accounts.login(ctx, client, name, password)
}

func (r *nodeRole) confirm(c *conn, next *row) error {
	if next.isHarmless() && !r.server.accounts.current.Load() {
		return nil
	}
	readsStale := c.readOnly && next.Flags&fsm.ReadOnly != 0
	return c.confirmLogin(readsStale)
}

func (*nodeRole) learnRights(*conn, waitKind) bool { return false }

func (r *agentRole) initialUserName() string { return r.upstream.UserName() }

func (r *agentRole) isOpen() bool { return r.upstream.LoggedIn() }

func (*agentRole) protectedError() error { return errProtectedAgent }

func (r *agentRole) authenticate(c *conn, name, password string, needsPassword bool) error {
	accounts := &r.server.accounts
	store, err := accounts.loginThrough(c.waits.begin(forReply), r.upstream, c.nc.RemoteAddr(), name, password)
	c.waits.end(forReply)
	if err != nil {
		return err
	}
	// Check for NoPass after the login, before which the agent may not know this ACL user's rules.
	switch user := accounts.user(name); {
	case user == nil:
		err = errWrongPass
	case user.NoPass && needsPassword:
		err = c.login.orDenied(errNoPassword)
	case user.NoPass: // the node has admitted the agent's account, which says nothing about the client's
		err = c.login.admitAsGuest()
	}
	if err != nil {
		store.Leave()
		return err
	}
	if err := c.login.byUpstream(store, name); err != nil {
		return err
	}
	c.useStore(store)
	return nil
}

// checkPassword has a node check the password of a client of another protocol. It fails with CLUSTERDOWN if no node
// answers soon.
func (r *agentRole) checkPassword(ctx context.Context, client net.Addr, name, password string) (*fsm.User, error) {
	ctx, cancel := context.WithTimeout(ctx, loginthrottle.LongestDelay+time.Second)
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

// confirm waits until a node has sent the permissions of the agent's own ACL user, unless the connection's next
// command, such as PING, may run without them: see row.isHarmless.
func (r *agentRole) confirm(c *conn, next *row) error {
	needsNames := next.full == "sentinel|masters" // an agent gets the Sentinel master names from a node with the ACL users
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

// learnRights fetches the user's current permissions, because otherwise an agent learns of changes only every few
// seconds.
func (*agentRole) learnRights(c *conn, kind waitKind) bool {
	err := c.login.upstream().LearnRights(c.waits.begin(kind))
	c.waits.end(kind)
	return err == nil
}
