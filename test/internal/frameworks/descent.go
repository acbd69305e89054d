package frameworks

import (
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// CheckExpressDescent is CheckOtherDescent for Express, which needs only Node.js.
func CheckExpressDescent(t *testing.T) { checkDescent(t, express) }

// CheckOtherDescent shows that a revoke ends the sessions that descend from one of the user's, by impersonation or under a new
// id, and no others. Each application runs through an agent, and `holdfast sessions detect --apply` sets the cluster up.
func CheckOtherDescent(t *testing.T) { checkDescent(t, applications...) }

func checkDescent(t *testing.T, applications ...application) {
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	for _, a := range applications {
		t.Run(a.name, func(t *testing.T) {
			r := a.runOn(t, agent, a.env...)
			r.node = c.Nodes[0]
			for _, way := range ways(a.impersonations) {
				name := strings.TrimSpace(way + " impersonation")
				r.descentCase(name, way, descent.revokesImpersonation)
				r.descentCase("slow "+name, way, descent.revokesSlowImpersonation)
				r.descentCase("slow end of "+name, way, descent.revokesSlowReturn)
				r.descentCase("ended "+name, way, descent.sparesEndedImpersonation)
			}
			r.descentCase("shared computer", "", descent.sparesNextPerson)
			if !a.noRenewal {
				r.descentCase("slow renewal", "", descent.revokesSlowRenewal)
				r.descentCase("renewal after EXCEPT", "", descent.sparesLaterRenewal)
				r.descentCase("renewal during EXCEPT", "", descent.sparesSlowRenewal)
			}
		})
	}
	suite.Agree(t, c)
}

// descent is the stage of one case: a store that has just been set up, in which only otherUser has a session.
type descent struct {
	run
	way      string   // of impersonation
	customer *browser // with the session of otherUser
}

// descentCase runs check as a subtest. It begins without policies and keys, so that it meets no fence of an earlier case.
func (r run) descentCase(name, way string, check func(descent)) {
	r.t.Run(name, func(t *testing.T) {
		s := *r.site
		s.t, r.site = t, &s
		deletePolicies(t, r.store)
		r.flush()
		first, customer := r.newBrowser().logIn(user), r.newBrowser().logIn(otherUser)
		apply := exec.Command(suite.Binary, "sessions", "detect", "--apply", "--user-id", user, "--from", "redis://"+r.store.Addr)
		if out, err := apply.CombinedOutput(); err != nil {
			t.Fatalf("holdfast sessions detect --apply: %v\n%s", err, out)
		}
		wait.For(t, func() error { // the sessions are older than the policy
			_, err := r.store.Do("SESSION", "COUNT", user)
			return err
		})
		first.logOut()
		check(descent{r, way, customer})
		suite.MustDo(t, r.store, "SESSION", "CHECK")
	})
}

func (d descent) revokesImpersonation() {
	b := d.logInUser()
	before := b.clone()
	d.impersonate(b)
	d.revoke(user)
	d.isFinal(b, before)
}

func (d descent) revokesSlowImpersonation() {
	b := d.logInUser()
	if d.needsBlock("/impersonate") { // the store must have seen that once
		d.impersonate(b)
		b.post("/return", d.form(), "switched")
	}
	d.revokeDuring(b, "/impersonate")
}

func (d descent) revokesSlowReturn() {
	b := d.logInUser()
	d.impersonate(b)
	d.revokeDuring(b, "/return")
}

func (d descent) revokesSlowRenewal() {
	d.revokeDuring(d.logInUser(), "/renew")
}

func (d descent) sparesEndedImpersonation() {
	b := d.logInUser()
	d.impersonate(b)
	b.post("/return", d.form(), "switched")
	b.actsAs(user, "after the impersonation")
	d.revoke(otherUser)
	b.actsAs(user, "after the revoke of the impersonated user")
	d.customer.actsAs("", "the impersonated user's own browser")
}

// sparesNextPerson pairs every way to log out with every way to log in, because some keep the session's id or its data.
func (d descent) sparesNextPerson() {
	for _, logout := range ways(d.logouts) {
		for _, login := range ways(d.logins) {
			b, out, in := d.logInUser(), logoutBy(logout, ""), loginAs(otherUser, login)
			b.post(out.path, out.form, "goodbye")
			b.post(in.path, in.form, "welcome")
			d.revoke(user)
			b.actsAs(otherUser, "after the logout way="+logout+", the login way="+login+" and the revoke")
		}
	}
}

func (d descent) sparesLaterRenewal() {
	d.keepsSession(func(_ *browser, revoke func()) { revoke() })
}

func (d descent) sparesSlowRenewal() {
	d.keepsSession(func(b *browser, revoke func()) {
		finish := d.beginSlowPost(b, "/renew")
		revoke()
		finish()
	})
}

// keepsSession checks that a session survives a revoke with EXCEPT, which around must call, and two later changes of its id.
func (d descent) keepsSession(around func(kept *browser, revoke func())) {
	kept := d.logInUser()
	handle := d.onlyHandle()
	phone := d.logInUser()
	around(kept, func() { d.replies(1, "SESSION", "REVOKE", "USER", user, "EXCEPT", handle) })
	kept.actsAs(user, "after the revoke")
	phone.actsAs("", "the user's other browser")
	for range 2 {
		before := kept.clone()
		kept.post("/renew", nil, "renewed")
		kept.actsAs(user, "after a renewal")
		before.actsAs("", "with the id from before a renewal")
	}
}

func (d descent) needsBlock(path string) bool {
	return d.way == "" && strings.Contains(d.logsInAt, path)
}

// revokeDuring revokes user while a request for path holds the browser's session, and checks that the revoke is final. If that
// request is a login, the revoke must advise a block, with which it is final.
func (d descent) revokeDuring(b *browser, path string) {
	before := b.clone()
	finish := d.beginSlowPost(b, path)
	said := d.revoke(user)
	if d.needsBlock(path) {
		if !strings.Contains(said, "can be saved without their mark") {
			d.t.Errorf("the revoke does not advise a block:\n%s", said)
		}
		d.revoke(user, "--block", "10m")
	}
	finish()
	suite.MustDo(d.t, d.store, "SESSION", "UNFENCE", "USER", user)
	d.isFinal(b, before)
}

// isFinal checks that a revoke of user has ended the logins of b and of before, which has b's earlier cookies, and nothing else.
func (d descent) isFinal(b, before *browser) {
	d.t.Helper()
	returning := b.clone() // a page view may delete the cookies with which it could switch back
	b.actsAs("", "after the revoke")
	before.actsAs("", "with the earlier cookies")
	response, err := returning.send(step{"/return", d.form()}) // the frameworks refuse that with different statuses
	if err != nil {
		d.t.Fatal(err)
	}
	response.Body.Close()
	returning.actsAs("", "after an attempt to switch back")
	d.customer.actsAs(otherUser, "the other user's own browser")

	b.logIn(user).actsAs(user, "after a new login")
	d.impersonate(b)
}

// logInUser returns a new browser in which user has logged in and viewed a page.
func (d descent) logInUser() *browser {
	d.t.Helper()
	b := d.newBrowser().logIn(user)
	b.actsAs(user, "after the login")
	return b
}

func (d descent) impersonate(b *browser) {
	d.t.Helper()
	b.post("/impersonate", d.form(), "switched")
	b.actsAs(otherUser, "during the impersonation")
}

// form returns the parameters of /impersonate and /return.
func (d descent) form() url.Values { return url.Values{"user": {otherUser}, "way": {d.way}} }

func (d descent) beginSlowPost(b *browser, path string) (finish func()) {
	d.t.Helper()
	form := d.form()
	form.Set("slow", "1")
	return b.beginSlow(func() (*http.Response, error) { return b.send(step{path, form}) })
}

// revoke returns the output of `holdfast sessions revoke`, which must exit with 0. The case continues if it does not, to release
// a slow request.
func (d descent) revoke(args ...string) string {
	d.t.Helper()
	out, err := exec.Command(suite.Binary, append([]string{"sessions", "revoke", "--http", d.node.HTTP}, args...)...).CombinedOutput()
	if err != nil {
		d.t.Errorf("holdfast sessions revoke %s: %v\n%s", args, err, out)
	}
	return string(out)
}

// onlyHandle returns the handle of user's session. There must be exactly one.
func (d descent) onlyHandle() string {
	d.t.Helper()
	sessions := suite.MustDo(d.t, d.store, "SESSION", "LIST", user).([]any)
	if len(sessions) != 1 {
		d.t.Fatalf("the sessions of %s are %v, want one", user, sessions)
	}
	return sessions[0].([]any)[1].(string)
}

// actsAs checks whom a page view shows as logged in, where "" is nobody. situation begins the message of a failure.
func (b *browser) actsAs(want, situation string) {
	b.t.Helper()
	got, _, _ := strings.Cut(strings.TrimPrefix(b.visit(), loggedOut), " ")
	if got != want {
		b.t.Fatalf("%s: logged in as %q, want %q", situation, got, want)
	}
}
