//go:build long

package frameworks

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// request is something that a visitor does while the store fails.
type request struct {
	name string

	// prepare runs while the store works, and returns the function that sends the request.
	prepare func(t *testing.T, a *application) (send func() outcome)
}

// outcome is what has become of a request.
type outcome struct {
	err   error        // nil if the visitor saw a success
	check func() error // runs when the store works again
}

// The violations that a failure of the store can lead to.
var (
	errLoggedOut    = errors.New("the user was logged out")
	errShownAsGuest = errors.New("the page asked the user to log in")
	errFalseLogout  = errors.New("the logout looked like a success, but was not saved")
	errCookieLost   = errors.New("the logout was not saved, but the browser has lost its cookie")
)

var requests = []request{
	{"page", preparePage},
	{"login", prepareLogin},
	{"logout", logOut.prepare},
	{"logout that keeps the session", unsetUser.prepare},
}

// logout is a way to log a user out. It returns nil if the user saw a success.
type logout func(a *application, user *suite.Visitor) error

var (
	logOut    logout = func(a *application, user *suite.Visitor) error { return user.Post(cmp.Or(a.logout, "logout"), nil) }
	unsetUser logout = func(a *application, user *suite.Visitor) error {
		if a.shared {
			return user.Post("logout", url.Values{"way": {"unset"}})
		}
		return user.Post("unset", url.Values{"word": {"goodbye"}})
	}
)

// violation returns the guarantee that the request has broken, if any. A request may fail, but only with an error page: any other
// error means that it never ended, or that the application crashed.
func (o outcome) violation() error {
	if o.err != nil && !errors.Is(o.err, suite.ErrErrorPage) {
		return fmt.Errorf("the request got no answer: %w", o.err)
	}
	return o.check()
}

// preparePage prepares a page of a user, who must not appear as a guest then or afterwards.
func preparePage(t *testing.T, a *application) func() outcome {
	user := a.logIn(t)
	return func() outcome {
		page, err := user.Load()
		return outcome{err, func() error {
			loggedIn, err := isLoggedIn(user)
			switch {
			case err == nil && !loggedIn:
				return errLoggedOut
			case isGuestPage(page):
				return errShownAsGuest
			}
			return err
		}}
	}
}

// prepareLogin prepares a guest's login. Whatever becomes of it, the guest's cookie must work afterwards.
func prepareLogin(_ *testing.T, a *application) func() outcome {
	guest := suite.NewVisitor(a.name, a.port)
	return func() outcome {
		return outcome{guest.Post("", suite.Credentials()), func() error {
			_, err := isLoggedIn(guest)
			return err
		}}
	}
}

// prepare prepares a logout. While the store has the login, which a copy of the cookie shows, the logout must have failed,
// and the browser must still be logged in. Otherwise the user would take it for a success, and could not repeat it.
func (send logout) prepare(t *testing.T, a *application) func() outcome {
	user := a.logIn(t)
	oldCookie := user.Copy()
	return func() outcome {
		failure := send(a, user)
		return outcome{failure, func() error {
			inBrowser, browserErr := isLoggedIn(user)
			inStore, storeErr := isLoggedIn(oldCookie)
			switch err := errors.Join(browserErr, storeErr); {
			case err != nil:
				return err
			case failure == nil && (inStore || inBrowser):
				return errFalseLogout
			case inStore && !inBrowser:
				return errCookieLost
			}
			return nil
		}}
	}
}

func isGuestPage(page string) bool { return strings.HasSuffix(page, "please log in") }

// isLoggedIn loads a page, which must not fail.
func isLoggedIn(v *suite.Visitor) (bool, error) {
	page, err := v.Load()
	if err == nil && !isGuestPage(page) && !strings.HasPrefix(page, "ada ") {
		err = fmt.Errorf("it shows %.200q", page)
	}
	if err != nil {
		return false, fmt.Errorf("the next page failed: %w", err)
	}
	return !isGuestPage(page), nil
}
