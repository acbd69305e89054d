//go:build long

package frameworks

import (
	"errors"
	"testing"

	"holdfast/test/internal/suite"
)

// prevented has what the guide says that each optional file prevents.
var prevented = []struct {
	recipe       string
	page, logout error // the violation by each kind of request, or nil if the guide names none
}{
	{"Laravel", errLoggedOut, errFalseLogout},
	{"Symfony", errLoggedOut, errCookieLost},
	{"Django", errLoggedOut, nil},
	{"Rails", errLoggedOut, errFalseLogout},
	{"Spring Boot", nil, errCookieLost},
	{"ASP.NET Core", errShownAsGuest, errFalseLogout},
	{"Better Auth", nil, errFalseLogout},
	{"Auth.js", errShownAsGuest, errFalseLogout},
	{"gorilla", errShownAsGuest, nil},
}

// showWhatFilesPrevent fails commands of the applications that lack their optional files, at Holdfast and at redis-server.
// failEachCommand shows that the same failures do no harm with those files.
func showWhatFilesPrevent(t *testing.T) {
	stores := map[string]string{"Holdfast": deploy(t).agent.Addr, "Redis": suite.StartRedis(t).Addr}
	for _, want := range prevented {
		t.Run(want.recipe, func(t *testing.T) {
			t.Parallel()
			var o outage
			route := newRoute(t, stores["Holdfast"])
			a := required(want.recipe).start(t, relay(t, route.dial, o.edit), 1)
			for name, store := range stores {
				route.moveTo(store)
				a.awaitRecovery(t)
				if want.page != nil && !o.provokes(t, a, preparePage, want.page) {
					t.Errorf("at %s, no failure of a page has this outcome: %v", name, want.page)
				}
				if want.logout != nil && !o.provokes(t, a, logOut.prepare, want.logout) {
					t.Errorf("at %s, no failure of a logout has this outcome: %v", name, want.logout)
				}
			}
		})
	}
}

// provokes reports whether an error reply to one or two consecutive commands of a request leads to a violation.
func (o *outage) provokes(t *testing.T, a *application, prepare func(*testing.T, *application) func() outcome, violation error) bool {
	for _, failure := range []string{"ERR", "CLUSTERDOWN"} {
		for _, length := range []int{1, 2} {
			for passed, hit := 0, true; hit; passed++ {
				send := prepare(t, a)
				o.begin(failures[failure], passed, length)
				outcome := send()
				hit = o.end()
				if hit && errors.Is(outcome.violation(), violation) {
					return true
				}
			}
		}
	}
	return false
}
