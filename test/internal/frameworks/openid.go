package frameworks

import (
	"fmt"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

var expressOpenID = application{name: "express-openid-connect", dir: "node", command: node("express-openid.js")}

// CheckOpenIDConnect shows that `holdfast sessions detect --apply` protects the logins of express-openid-connect, with the policies of the
// guide's recipe, and leaves the provider's logouts as they are on Redis.
func CheckOpenIDConnect(t *testing.T, recipe string) {
	onRedis := expressOpenID.runOn(t, suite.StartRedis(t))
	want := onRedis.providerLogouts()
	b := onRedis.newBrowser().logIn(user)
	if back := b.race(b.logOut); back == "no" {
		t.Error("a slow request does not undo a logout on Redis either")
	}

	node := suite.Start(t).Nodes[0]
	r := expressOpenID.runOn(t, node)
	r.node = node
	r.providerLogouts() // their records are in the sample
	detect := func(applies bool, want string) {
		out, err := exec.Command(suite.Binary, "sessions", "detect", fmt.Sprint("--apply=", applies), "--nodes", node.Addr).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) || strings.Contains(string(out), "TOUCH") {
			t.Fatalf("want %s: %v\n%s", want, err, out)
		}
	}
	detect(false, recipe)
	detect(true, "of 1 user here")
	r.flush()
	if got := r.providerLogouts(); got != want {
		t.Errorf("the pages show %s, and on Redis %s", got, want)
	}
	r.isCovered()
	for name, end := range map[string]func(*browser){
		"logout": (*browser).logOut,
		"revoke": func(*browser) { r.replies(1, "SESSION", "REVOKE", "USER", user) },
	} {
		b := r.newBrowser().logIn(user)
		if back := b.race(func() { end(b) }); back != "no" {
			t.Errorf("a slow request undid the %s: the %s is logged in", name, back)
		}
		b.logIn(user).sees(user + " 1")
		b.logOut()
	}
}

// providerLogouts logs a user in and out at the provider three times, and returns the pages of that user and of another.
func (r run) providerLogouts() string {
	b, other := r.newBrowser(), r.newBrowser().logIn(otherUser)
	var pages []string
	for range 3 {
		pages = append(pages, b.logIn(user).visit())
		b.post("/provider/logout", url.Values{"user": {user}}, "sent")
		pages = append(pages, b.visit(), other.visit())
		if pages[len(pages)-2] != loggedOut {
			r.t.Errorf("the provider's logout has no effect: %q", pages)
		}
	}
	return fmt.Sprint(pages)
}
