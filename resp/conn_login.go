package resp

import (
	"cmp"
	"crypto/x509"
	"slices"
	"time"

	"holdfast/fsm"
)

// login is a connection's authentication state: who the client is, and what it may do. Only the connection's goroutine
// uses it.
type login struct {
	env      *environment
	accounts *accounts
	registry *connRegistry
	sock     *socket
	profile  *profile
	guest    guest // who the client is without a credential

	user          *fsm.User  // the connection's ACL user, never nil; login.profile has a copy of its name
	users         *fsm.Users // the set of all users at the last refresh; user is at least as new
	rights        rights     // cached digest of the user's permissions, an argument of the internal command GRANT: see package grant
	authenticated bool       // commands that need AUTH may run, and the connection counts against maxclients
	provisional   bool       // the login was checked against possibly stale users, so role.confirm has to recheck it

	certificate *x509.Certificate // the client's TLS certificate; nil unless it has a verified one
	proof       proof             // at a node, what the client has logged in with; login.profile has a copy

	store     Store      // the keyspace as this client sees it; at an agent, the Upstream of user
	upstreams []Upstream // at an agent, the results of Upstream.Login on which Leave has yet to be called
}

// begin initializes the login of a new connection, before the connRegistry has it. It does not block, so a
// connection that needs a TLS handshake or a lookup of its account stays unauthenticated until restart is called.
func (l *login) begin(needsHandshake bool) {
	l.guest = newGuest(&l.env.cfg, l.sock.raw)
	l.users = l.accounts.store.Users()
	needsNoAuth := l.useInitialUser(l.accounts.knowsGuest)
	l.authenticated = needsNoAuth && !needsHandshake
	l.attributeLoad()
}

// restart returns the login to its state before AUTH.
func (l *login) restart() error {
	needsNoAuth := l.useInitialUser(func(g guest) bool { return l.accounts.checkGuest(l.sock.ctx, g) == nil })
	defer l.attributeLoad()
	return l.setAuthenticated(needsNoAuth)
}

// useInitialUser switches to the user that the connection has before AUTH, and reports whether the client needs no
// AUTH. admits decides on a client without a certificate.
func (l *login) useInitialUser(admits func(guest) bool) (needsNoAuth bool) {
	l.provisional = !l.accounts.current.Load()
	if l.certificate != nil && l.env.cfg.CertificateUsers {
		if user := l.accounts.user(l.certificate.Subject.CommonName); user != nil && user.Enabled {
			l.setUser(user)
			l.setProof(proof{certificate: true})
			return true
		}
	}
	l.setUser(l.accounts.user(l.accounts.role.initialUserName()))
	l.setProof(proof{})
	needsNoAuth = l.accounts.role.isOpen() && (l.certificate != nil || admits(l.guest))
	if !needsNoAuth {
		l.profile.proof.Store(nil)
	}
	return needsNoAuth
}

// setProof records with what the connection has logged in as its present user.
func (l *login) setProof(p proof) {
	p.user = l.user.Name
	l.proof = p
	l.profile.proof.Store(&p)
}

// isProtected reports whether protected mode keeps the client out. Redis refuses all clients from
// other machines while there is no password. Here a verified certificate lets them in as well.
func (l *login) isProtected() bool {
	return l.certificate == nil && l.accounts.isProtectedFrom(l.sock.nc.RemoteAddr())
}

// mayBecomeGuest reports whether restart could authenticate a connection that begin has not.
func (l *login) mayBecomeGuest() bool { return !l.authenticated && l.accounts.role.isOpen() }

// admitAsGuest returns an error unless the client may do without a password.
func (l *login) admitAsGuest() error {
	if l.certificate != nil {
		return nil
	}
	return l.accounts.admitGuest(l.sock.ctx, l.guest)
}

// orDenied returns the error for a client that has not authenticated. That is err, unless only the client's account
// keeps it out: NOAUTH would not tell it what to change.
func (l *login) orDenied(err error) error {
	if !l.mayBecomeGuest() {
		return err
	}
	return cmp.Or(l.admitAsGuest(), err)
}

// checkPassword returns the user with this name and password, at a node. A user without a password accepts any, so its
// client has to be admitted as a guest.
func (l *login) checkPassword(name, pass string) (*fsm.User, error) {
	if user := l.accounts.user(name); user != nil && user.NoPass && !l.accounts.current.Load() && !l.accounts.knowsGuest(l.guest) {
		l.accounts.learnUsers(l.sock.ctx) // before a refusal, check whether this node has missed a newly set password
	}
	user, err := l.accounts.login(l.sock.ctx, l.sock.nc.RemoteAddr(), name, pass)
	if err == nil && user.NoPass {
		err = l.admitAsGuest()
	}
	return user, err
}

// byPassword authenticates the connection with a user name and a password, at a node.
func (l *login) byPassword(name, pass string) error {
	current := l.accounts.current.Load()
	user, hash := l.accounts.user(name), fsm.PasswordHash(pass)
	// Repeating the password that this connection has logged in with is not a guess, so it bypasses the login throttle.
	// An agent repeats the password for each login of one of its clients.
	sameLogin := l.authenticated && l.proof.password == hash && name == l.user.Name
	repeats := sameLogin && user != nil && user.Enabled && hasPasswordHash(user, hash)
	if !repeats {
		var err error
		user, err = l.checkPassword(name, pass)
		if err != nil {
			l.accounts.aclLog.add("auth", "toplevel", "AUTH", name, l.profile.describe(time.Now()))
			return err
		}
	}
	l.provisional = !current
	if err := l.setAuthenticated(true); err != nil {
		return err
	}
	l.setUser(user)
	l.setProof(proof{password: hash})
	return nil
}

// byUpstream authenticates a client at an agent, after a node has accepted the password. The login takes over the duty
// to call upstream.Leave.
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

// recheck validates, at a node, a login that was accepted against possibly outdated ACL users (see login.provisional).
// It first brings the users up to date. It skips that update only if the next command is a read under READONLY (the
// parameter stale) and accounts.mayReadStale allows the outdated users.
func (l *login) recheck(stale bool) (valid bool, err error) {
	if !stale || !l.accounts.mayReadStale() {
		if err := l.accounts.learnUsers(l.sock.ctx); err != nil {
			return false, err
		}
		l.provisional = false
	}
	user := l.accounts.user(l.user.Name)
	hasLoggedIn := l.proof.password != "" // otherwise conn.restart decides anew
	if hasLoggedIn && l.proof.admits(user) {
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
	l.attributeLoad()
}

// attributeLoad makes the connection's load count for its user, or for nobody while it is not authenticated.
func (l *login) attributeLoad() {
	users := &l.env.stats.users
	if l.authenticated {
		l.sock.load.Store(users.of(l.user.Name, l.accounts))
	} else {
		l.sock.load.Store(&users.strangers)
	}
}

// setAuthenticated records that the client has logged in or out. If a login would exceed maxclients, it returns an
// error and has the connection closed after the reply.
func (l *login) setAuthenticated(yes bool) error {
	if yes == l.authenticated {
		return nil
	}
	if err := l.registry.setAuthenticated(l.sock, yes); err != nil {
		l.sock.closeAfterReply()
		return err
	}
	l.authenticated = yes
	return nil
}

// denial returns nil if the user may run a command.
func (l *login) denial(row *row, call fsm.Call) *fsm.Denial {
	return l.accounts.denial(l.user, l.store, row, call)
}

// check returns an error, and notes it in the ACL log, unless the user may run a command. context is "toplevel" or "multi".
func (l *login) check(row *row, call fsm.Call, context string) error {
	denial := l.denial(row, call)
	if denial == nil {
		return nil
	}
	l.profile.lastRow.Store(row)
	l.logDenial(denial, context)
	// Denials to the web console are expected, because it tries every key and shows those that its user may read. Only
	// the console connects through a pipe.
	isConsole := l.sock.nc.LocalAddr().Network() == "pipe"
	if !isConsole {
		l.accounts.aclLog.addRefused(l.user.Name, row, call)
	}
	return denial
}

func (l *login) logDenial(denial *fsm.Denial, context string) {
	l.accounts.aclLog.add(denial.Reason, context, denial.Object, l.user.Name, l.profile.describe(time.Now()))
}

// needsACLInKeyspace reports whether the user's permissions have to be checked inside the keyspace, because they are
// restricted and the command line may not show every key. That applies to scripts, to SORT because of its options BY
// and GET, and to the SCAN and KEYS of a confined user.
func (l *login) needsACLInKeyspace(row *row) bool {
	return row.hasOtherKeys() && !l.user.Unrestricted() || l.isFiltered(row)
}

// stagingUser returns the name of the ACL user whose memory limit applies when the connection stores a large
// transaction in parts (see fsm.Stage). It is "" for a default user that only the nodes' Config defines, because the
// keyspace allows nothing to a user that it does not know.
func (l *login) stagingUser() string {
	if l.user == l.accounts.defaultUser {
		return ""
	}
	return l.user.Name
}

// useStore switches the connection to another Store. It calls Leave on the Upstreams of earlier logins, except those
// for which needed returns true.
func (l *login) useStore(store Store, needed func(Upstream) bool) {
	l.store = store
	l.profile.update(func(info *clientInfo) { info.store = store }) // at once, for Server.CloseRefused
	l.upstreams = slices.DeleteFunc(l.upstreams, func(earlier Upstream) bool {
		if earlier == store || needed(earlier) {
			return false
		}
		earlier.Leave()
		return true
	})
}

// upstream returns the connection's Store as an Upstream. It may be called only at an agent.
func (l *login) upstream() Upstream { return l.store.(Upstream) }

// isRefusedUpstream reports, at an agent, whether the nodes have stopped accepting the credentials that the client sent
// with AUTH. The connection must then be closed, so that the client reconnects, perhaps with a new password, instead of
// getting errors for as long as the connection lasts.
func (l *login) isRefusedUpstream() bool {
	hasSentAuth := len(l.upstreams) > 0 && l.store != l.accounts.store
	return hasSentAuth && !l.upstream().LoggedIn()
}

// isLockedOut reports whether the connection is at an agent, and the nodes have stopped accepting its user.
func (l *login) isLockedOut() bool {
	upstream, atAgent := l.store.(Upstream)
	return atAgent && !upstream.LoggedIn()
}

// leave releases the Upstreams of all logins when the connection ends.
func (l *login) leave() {
	for _, store := range l.upstreams {
		store.Leave()
	}
}
