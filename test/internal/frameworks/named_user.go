//go:build long

package frameworks

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// applicationsWithoutPreset use libraries that `holdfast sessions detect` does not know.
var applicationsWithoutPreset = []application{
	{name: "hono-sessions", dir: "node", command: node("hono.js"), logins: "keep", logouts: "unset regenerate"},
	{name: "starsessions", dir: "starsessions", command: python("starsessions"), logins: "keep clear", logouts: "unset regenerate"},
}

// CheckNamedUser shows that `holdfast sessions detect --apply --user-id` protects applications that have no preset as well as a
// preset would. It ends with the random requests of CheckOtherFlows.
func CheckNamedUser(t *testing.T, steps int) {
	for i, a := range applicationsWithoutPreset {
		t.Run(a.name, func(t *testing.T) {
			onRedis := a.runOn(t, suite.StartRedis(t))
			b := onRedis.newBrowser().logIn(user)
			b.returnsAfter(b.logOut) // or the races below would show nothing

			r := a.runOn(t, suite.Start(t).Nodes[0])
			laptop, phone, other := r.newBrowser().logIn(user), r.newBrowser().logIn(user), r.newBrowser().logIn(otherUser)
			guest := r.newBrowser()
			guest.post("/note", url.Values{"name": {"cart"}, "word": {"book"}}, "noted")
			r.setUpByUser("knows 3 sessions of 2 users here")

			r.replies(2, "SESSION", "REVOKE", "USER", user)
			laptop.sees(loggedOut)
			phone.sees(loggedOut)
			other.sees(otherUser + " 1")
			if page := guest.reads(); page != ";book;" {
				t.Errorf("after the revoke a guest sees %q, want the cart", page)
			}

			r.outlastsSlowRequests()
			f := &flow{application: a, t: t, dice: rand.New(rand.NewPCG(need.Seed(t), uint64(i))), store: r.store}
			f.play(r.site, onRedis.site, steps)
			r.isCovered()
		})
	}
}

// setUpByUser runs `holdfast sessions detect --apply`, which must ask for a user, and then names user. knows is what it must
// say of the sessions.
func (r run) setUpByUser(knows string) {
	apply := func(flags ...string) (output, policies string, err error) {
		arguments := append([]string{"sessions", "detect", "--apply", "--nodes", r.store.Addr}, flags...)
		out, err := exec.Command(suite.Binary, arguments...).CombinedOutput()
		return string(out), fmt.Sprint(suite.MustDo(r.t, r.store, "POLICY", "LIST")), err
	}
	out, policies, err := apply()
	if err == nil || !strings.Contains(out, "--user") || strings.Contains(policies, " user ") {
		r.t.Fatalf("want a request for --user, and no path among the policies %s: %v\n%s", policies, err, out)
	}
	out, policies, err = apply("--user-id", user)
	if err != nil || !strings.Contains(out, knows) {
		r.t.Fatalf("want %q with --user: %v\n%s", knows, err, out)
	}
	out, again, err := apply("--user-id", user)
	if err != nil || strings.Contains(out, "Set:") || again != policies {
		r.t.Fatalf("a second run has failed, or changed the policies from %s to %s: %v\n%s", policies, again, err, out)
	}
}

// outlastsSlowRequests checks that a slow request undoes neither a revoke nor any way of logging out.
func (r run) outlastsSlowRequests() {
	endings := []func(*browser){func(*browser) { r.replies(1, "SESSION", "REVOKE", "USER", user) }}
	for _, way := range ways(r.logouts) {
		endings = append(endings, func(b *browser) { b.logOutBy(way) })
	}
	for _, end := range endings {
		b := r.newBrowser().logIn(user)
		b.staysOutAfter(func() { end(b) })
		r.replies(0, "SESSION", "COUNT", user)
		b.logIn(user).sees(user + " 1")
		b.logOut()
	}
}
