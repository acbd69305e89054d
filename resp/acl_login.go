package resp

import (
	"cmp"
	"context"
	"crypto/subtle"
	"net"
	"time"

	"holdfast/fsm"
)

// authenticate logs the connection in as a user.
func (c *conn) authenticate(name, pass []byte) error {
	if upstream, ok := c.server.store.(Upstream); ok {
		return c.loginUpstream(upstream, string(name), string(pass), false)
	}
	current := c.server.userState.current.Load()
	user, err := c.server.login(c.ctx, c.nc.RemoteAddr(), string(name), string(pass))
	if err != nil {
		c.server.aclLog.add("auth", "toplevel", "AUTH", string(name), c.describe(time.Now()))
		return err
	}
	c.provisional, c.password = !current, ""
	if c.provisional {
		c.password = fsm.PasswordHash(string(pass))
	}
	if err := c.setAuthenticated(true); err != nil {
		return err
	}
	c.setUser(user)
	return nil
}

// login returns the user with this name and password. After several wrong passwords it takes
// longer: see guesses.
func (s *Server) login(ctx context.Context, client net.Addr, name, pass string) (*fsm.User, error) {
	user := s.user(name)
	if user != nil && user.Enabled && user.NoPass {
		return user, nil
	}
	right := s.guesses.check(ctx, guesserAddress(client), name, func() bool {
		user = s.user(name)
		if hasPassword(user, pass) && user.Enabled {
			return true
		}
		if s.userState.current.Load() || s.learnUsers(ctx) != nil {
			return false
		}
		user = s.user(name) // it may be a new password
		return hasPassword(user, pass) && user.Enabled
	})
	if !right {
		return nil, errWrongPass
	}
	return user, nil
}

// loginAtNode is login at an agent, which knows no passwords. It fails with CLUSTERDOWN if no node answers soon.
func (s *Server) loginAtNode(ctx context.Context, upstream Upstream, client net.Addr, name, pass string) (*fsm.User, error) {
	var err error
	right := s.guesses.check(ctx, guesserAddress(client), name, func() bool {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		var store Upstream
		if store, err = upstream.Login(ctx, name, pass); err == nil {
			store.Leave()
		}
		return err == nil
	})
	if user := s.user(name); right && user != nil {
		return user, nil
	}
	return nil, cmp.Or(err, error(errWrongPass))
}

// hasPassword compares hashes, so the time it takes does not depend on the password or its length.
// Nor does it tell whether there is such a user: user may be nil.
func hasPassword(user *fsm.User, pass string) bool {
	hash := fsm.PasswordHash(pass)
	return user != nil && hasPasswordHash(user, hash)
}

func hasPasswordHash(user *fsm.User, hash string) (right bool) {
	for _, password := range user.Passwords {
		right = right || subtle.ConstantTimeCompare([]byte(hash), []byte(password)) == 1
	}
	return right
}

// Authorize checks whether a client may run a command. It is for clients of other protocols, such
// as HTTP. Without name and password they are the default user. The codes of its errors are
// NOAUTH, WRONGPASS, NOPERM, and DENIED for protected mode.
func (s *Server) Authorize(ctx context.Context, client net.Addr, name, pass, command string) error {
	user := s.user(s.firstName())
	switch {
	case name != "" || pass != "":
		if name == "" {
			name = "default"
		}
		var err error
		if upstream, ok := s.store.(Upstream); ok {
			user, err = s.loginAtNode(ctx, upstream, client, name, pass)
		} else {
			user, err = s.login(ctx, client, name, pass)
		}
		if err != nil {
			return err
		}
		if user.NoPass && s.isProtectedFrom(client) { // any password passes for such a user
			return errProtected
		}
	case !s.isOpen():
		return errNoAuth
	case s.isProtectedFrom(client):
		return errProtected
	}
	if denial := user.Check(&s.table.byFullName([]byte(command)).Command, [][]byte{[]byte(command)}); denial != nil {
		return denial
	}
	return nil
}
