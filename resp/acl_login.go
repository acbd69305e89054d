package resp

import (
	"context"
	"crypto/subtle"
	"errors"
	"net"

	"holdfast/fsm"
	"holdfast/internal/errcode"
	"holdfast/resp/internal/loginthrottle"
)

// login returns the user with this name and password, or errWrongPass. After several wrong passwords it delays its
// answer: see package loginthrottle.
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
		if hasPassword(user, pass) && user.Enabled { // the password may have changed since the server last learned the users
			return nil
		}
		return errWrongPass
	})
	if err != nil {
		return nil, err
	}
	return user, nil
}

// loginThrough asks a node to check the password of an agent's client. Nodes do not throttle a password that they
// already know from this agent, so the agent throttles too, or it would confirm guesses at full speed.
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
	a.loginThrottle.Check(ctx, loginthrottle.Address(client), name, pass, func() loginthrottle.Verdict {
		err = try()
		switch {
		case err == nil:
			return loginthrottle.Right
		case errcode.Has(err, "WRONGPASS"), errors.Is(context.Cause(ctx), errGone):
			// A guesser may disconnect instead of waiting for the node's delayed answer, so a disconnect counts as a
			// wrong password.
			return loginthrottle.Wrong
		}
		return loginthrottle.Undecided
	})
	return err
}

// hasPassword reports whether pass is one of a user's passwords; user may be nil. It compares hashes in constant time,
// and hashes even for a nil user, so its timing reveals neither the password nor whether the user exists.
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

// AcceptFormerPassword makes the server accept a second password wherever it accepts Config.RequirePass, so that an
// upgrade locks nobody out. It must be called before Serve.
func (s *Server) AcceptFormerPassword(password string) {
	s.accounts.defaultUser.Passwords = append(s.accounts.defaultUser.Passwords, fsm.PasswordHash(password))
}
