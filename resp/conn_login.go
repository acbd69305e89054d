package resp

import (
	"crypto/x509"
	"slices"
	"time"

	"holdfast/fsm"
)

// login says who a client is, and what it may do. Only the connection's goroutine uses it.
type login struct {
	env      *environment
	accounts *accounts
	roster   *roster
	sock     *socket
	profile  *profile

	user          *fsm.User  // never nil; the profile has its name
	users         *fsm.Users // user is at least as new as these
	rights        rights     // of user, once they were needed
	authenticated bool       // commands that need AUTH may run; the roster counts the connection as a client
	provisional   bool       // the login was not checked with the present users, so role.confirm has to repeat it

	certificate *x509.Certificate // nil unless the client has a verified one
	password    string            // the hash of the password that it has logged in with at a node; "" for another kind of login
	ticket      ticket            // zero unless it has logged in with one

	store     Store      // the keyspace as this client sees it; at an agent, the Upstream of user
	upstreams []Upstream // at an agent: the results of Upstream.Login that have yet to be left
}

// begin sets a new connection up, before the roster has it. One that needs a handshake is not authenticated until restart.
func (l *login) begin(needsHandshake bool) {
	l.users = l.accounts.store.Users()
	needsNoAuth := l.useFirstUser()
	l.authenticated = needsNoAuth && !needsHandshake
}

// restart makes the login what it was before AUTH.
func (l *login) restart() error {
	needsNoAuth := l.useFirstUser()
	return l.setAuthenticated(needsNoAuth)
}

// useFirstUser changes to the user that the connection has before AUTH.
func (l *login) useFirstUser() (needsNoAuth bool) {
	l.provisional = !l.accounts.current.Load()
	l.password, l.ticket = "", ticket{}
	if l.certificate != nil && l.env.cfg.CertificateUsers {
		if user := l.accounts.user(l.certificate.Subject.CommonName); user != nil && user.Enabled {
			l.setUser(user)
			return true
		}
	}
	l.setUser(l.accounts.user(l.accounts.role.firstName()))
	return l.accounts.role.isOpen() && !l.isProtected()
}

// isProtected reports whether protected mode keeps the client out. Redis refuses all clients from
// other machines while there is no password. Here a verified certificate lets them in as well.
func (l *login) isProtected() bool {
	return l.certificate == nil && l.accounts.isProtectedFrom(l.sock.nc.RemoteAddr())
}

// byPassword logs in at a node.
func (l *login) byPassword(name, pass string) error {
	current := l.accounts.current.Load()
	user, hash := l.accounts.user(name), fsm.PasswordHash(pass)
	// To repeat the password of this connection is no guess. An agent does so for each login of its clients.
	sameLogin := l.authenticated && l.password == hash && name == l.user.Name
	repeats := sameLogin && user != nil && user.Enabled && hasPasswordHash(user, hash)
	if !repeats {
		var err error
		user, err = l.accounts.login(l.sock.ctx, l.sock.nc.RemoteAddr(), name, pass)
		if err != nil {
			l.accounts.aclLog.add("auth", "toplevel", "AUTH", name, l.profile.describe(time.Now()))
			return err
		}
	}
	l.provisional = !current
	l.password, l.ticket = hash, ticket{}
	if err := l.setAuthenticated(true); err != nil {
		return err
	}
	l.setUser(user)
	return nil
}

// byTicket logs an agent in at a node.
func (l *login) byTicket(tickets AgentStore, name string, t ticket) error {
	current := l.accounts.current.Load() // before the user, who is then at least as new
	user := l.accounts.user(name)
	switch {
	case t.admits(user, tickets):
	case current:
		return errNoTicket
	default:
		return errLaterTicket
	}
	if err := l.setAuthenticated(true); err != nil {
		return err
	}
	l.provisional = !current
	l.password, l.ticket = "", t
	l.setUser(user)
	return nil
}

// byUpstream logs in at an agent, whose nodes have accepted the password. The login takes care of leaving the Upstream.
func (l *login) byUpstream(upstream Upstream, name string) error {
	if slices.Contains(l.upstreams, upstream) {
		upstream.Leave()
	} else {
		l.upstreams = append(l.upstreams, upstream)
	}
	if err := l.setAuthenticated(true); err != nil {
		return err
	}
	l.provisional = false
	l.setUser(l.accounts.user(name))
	return nil
}

// recheck repeats a provisional login at a node. With stale, the next command may see old data, so old users may do.
func (l *login) recheck(tickets AgentStore, stale bool) (valid bool, err error) {
	if !stale || !l.accounts.mayReadStale() {
		if err := l.accounts.learnUsers(l.sock.ctx); err != nil {
			return false, err
		}
		l.provisional = false
	}
	user := l.accounts.user(l.user.Name)
	byPassword := l.password != "" && user != nil && user.Enabled && (user.NoPass || hasPasswordHash(user, l.password))
	if byPassword || l.ticket.admits(user, tickets) {
		l.setUser(user)
		return true, nil
	}
	return false, nil
}

// refresh looks up the connection's user again if the users have changed. It returns
// false if the user has been deleted.
func (l *login) refresh() bool {
	users := l.accounts.store.Users()
	if users == l.users {
		return true
	}
	l.users = users
	user := l.accounts.user(l.user.Name)
	if user != nil {
		l.setUser(user)
	}
	return user != nil
}

func (l *login) setUser(user *fsm.User) {
	l.user = user
	l.profile.update(func(info *clientInfo) { info.user = user.Name })
}

// setAuthenticated ends the connection and returns an error if there are too many clients already.
func (l *login) setAuthenticated(yes bool) error {
	if yes == l.authenticated {
		return nil
	}
	if err := l.roster.setAuthenticated(l.sock, yes); err != nil {
		l.sock.closeAfterReply()
		return err
	}
	l.authenticated = yes
	return nil
}

// check returns an error, and notes it in the ACL log, unless the user may run a command line. context is "toplevel" or "multi".
func (l *login) check(row *row, args [][]byte, context string) error {
	denial := l.user.Check(&row.Command, args)
	if denial == nil {
		return nil
	}
	l.profile.lastRow.Store(row)
	l.logDenial(denial, context)
	isConsole := l.sock.nc.LocalAddr().Network() == "pipe" // it tries every key, and shows those that its user may read
	if !isConsole {
		l.accounts.aclLog.addRefused(l.user.Name, row, args)
	}
	return denial
}

func (l *login) logDenial(denial *fsm.Denial, context string) {
	l.accounts.aclLog.add(denial.Reason, context, denial.Object, l.user.Name, l.profile.describe(time.Now()))
}

// needsACLInKeyspace reports whether the user's permissions have to be checked inside the
// keyspace, because the command line does not show every key: scripts, and SORT with BY or
// GET.
func (l *login) needsACLInKeyspace(row *row) bool {
	return row.hasOtherKeys() && !l.user.Unrestricted()
}

// stagingUser returns the name under which the keyspace counts the connection's staged parts. It is "" for a default user that
// only the nodes' settings define, because the keyspace allows nothing to a user that it does not know.
func (l *login) stagingUser() string {
	if l.user == l.accounts.defaultUser {
		return ""
	}
	return l.user.Name
}

// useStore changes the keyspace, and leaves those of earlier users that are no longer needed.
func (l *login) useStore(store Store, needed func(Upstream) bool) {
	l.store = store
	l.upstreams = slices.DeleteFunc(l.upstreams, func(earlier Upstream) bool {
		if earlier == store || needed(earlier) {
			return false
		}
		earlier.Leave()
		return true
	})
}

// upstream returns the store of a connection to an agent.
func (l *login) upstream() Upstream { return l.store.(Upstream) }

// isRefusedUpstream reports whether the nodes no longer let in the user that the connection has logged in as. The client has
// to connect again, and may have a new password for it. Otherwise it would get errors as long as the connection lasts.
func (l *login) isRefusedUpstream() bool {
	hasSentAuth := len(l.upstreams) > 0 && l.store != l.accounts.store
	return hasSentAuth && !l.upstream().LoggedIn()
}

// leave says that the connection ends.
func (l *login) leave() {
	for _, store := range l.upstreams {
		store.Leave()
	}
}
