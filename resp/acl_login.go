package resp

import (
	"context"
	"crypto/subtle"
	"errors"
	"net"

	"holdfast/fsm"
	"holdfast/internal/errcode"
	"holdfast/resp/internal/guess"
)

// login returns the user with this name and password. After several wrong passwords it takes
// longer: see package guess.
func (a *accounts) login(ctx context.Context, client net.Addr, name, pass string) (*fsm.User, error) {
	user := a.user(name)
	if user != nil && user.Enabled && user.NoPass {
		return user, nil
	}
	err := a.throttled(ctx, client, name, pass, func() error {
		user = a.user(name)
		if hasPassword(user, pass) && user.Enabled {
			return nil
		}
		if a.current.Load() {
			return errWrongPass
		}
		if err := a.learnUsers(ctx); err != nil {
			return errWrongPass
		}
		user = a.user(name)
		if hasPassword(user, pass) && user.Enabled { // it may be a new password
			return nil
		}
		return errWrongPass
	})
	if err != nil {
		return nil, err
	}
	return user, nil
}

// loginThrough has the nodes check a password at an agent. They do not throttle a password that they know from this agent, so the
// agent does, or it would confirm guesses at full speed.
func (a *accounts) loginThrough(ctx context.Context, upstream Upstream, client net.Addr, name, pass string) (store Upstream, err error) {
	err = a.throttled(ctx, client, name, pass, func() (err error) {
		store, err = upstream.Login(ctx, name, pass)
		return err
	})
	return store, err
}

// throttled runs try, which checks a password, when the throttle allows it. If ctx ends first, the password counts as wrong.
func (a *accounts) throttled(ctx context.Context, client net.Addr, name, pass string, try func() error) error {
	var err error = errWrongPass
	a.guesses.Check(ctx, guess.Address(client), name, pass, func() guess.Verdict {
		err = try()
		switch {
		case err == nil:
			return guess.Right
		case errcode.Has(err, "WRONGPASS"), errors.Is(context.Cause(ctx), errGone): // a guesser does not wait for the node's delay
			return guess.Wrong
		}
		return guess.Undecided
	})
	return err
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
	user := s.accounts.user(s.role.firstName())
	switch {
	case name != "" || pass != "":
		if name == "" {
			name = "default"
		}
		var err error
		user, err = s.role.checkPassword(ctx, client, name, pass)
		if err != nil {
			return err
		}
		if user.NoPass && s.accounts.isProtectedFrom(client) { // any password passes for such a user
			return errProtected
		}
	case !s.role.isOpen():
		return errNoAuth
	case s.accounts.isProtectedFrom(client):
		return errProtected
	}
	if denial := user.Check(&s.table.byFullName([]byte(command)).Command, [][]byte{[]byte(command)}); denial != nil {
		return denial
	}
	return nil
}

// AcceptFormerPassword accepts a second password wherever Config.RequirePass counts, so that an upgrade locks nobody out. It must be
// called before Serve.
func (s *Server) AcceptFormerPassword(password string) {
	s.accounts.defaultUser.Passwords = append(s.accounts.defaultUser.Passwords, fsm.PasswordHash(password))
}
