//go:build long

package frameworks

import (
	"net/url"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

func startGuards(t *testing.T, env ...string) run {
	a := application{name: "Laravel", dir: "laravel", command: laravel}
	return a.runOn(t, suite.Start(t).Nodes[0], env...)
}

// adminTab returns a tab of the same browser that uses the routes of the guard admin.
func (b *browser) adminTab() *browser {
	admin := *b.site
	admin.url = &url.URL{Scheme: b.url.Scheme, Host: b.url.Host, Path: "/admin"}
	return &browser{&admin, b.client}
}

// logInToBoth returns two tabs of a new browser: user is in the guard web, and otherUser in the guard admin.
func (r run) logInToBoth() (web, admin *browser) {
	web = r.newBrowser().logIn(user)
	return web, web.adminTab().logIn(otherUser)
}

// CheckMissedGuard shows that Laravel's usual preset takes administrators for anonymous.
func CheckMissedGuard(t *testing.T, preset string) {
	r := startGuards(t)
	r.setPreset(preset)
	web := r.newBrowser().logIn(user)
	admin := r.newBrowser().adminTab().logIn(otherUser)
	r.replies(0, "SESSION", "REVOKE", "USER", otherUser)
	r.replies(1, "SESSION", "REVOKEALL")
	web.sees(loggedOut)
	admin.sees(otherUser + " 1")
	admin.returnsAfter(admin.logOut)
}

// CheckSharedGuards shows what a preset with the paths of both guards protects, and its limits.
func CheckSharedGuards(t *testing.T, preset string) {
	r := startGuards(t)
	r.setPreset(preset)
	r.protectsEachGuard()

	// Equal ids are one user.
	web := r.newBrowser().logIn(user)
	admin := r.newBrowser().adminTab().logIn(user)
	r.replies(2, "SESSION", "REVOKE", "USER", user)
	web.sees(loggedOut)
	admin.sees(loggedOut)

	// A session with both logins belongs to the user of the guard web.
	web, admin = r.logInToBoth()
	r.replies(0, "SESSION", "REVOKE", "USER", otherUser)
	admin.returnsAfter(func() { admin.logOutBy("unset") })
	web.returnsAfter(func() { web.logOutBy("unset") })
	admin.staysOutAfter(func() { r.replies(1, "SESSION", "REVOKE", "USER", user) })

	// The usual logout invalidates the session, and so ends both logins.
	web, admin = r.logInToBoth()
	admin.staysOutAfter(admin.logOut)
	web.sees(loggedOut)
	web, admin = r.logInToBoth()
	web.staysOutAfter(web.logOut)
	admin.sees(loggedOut)
}

// CheckSeparateGuards shows that a cookie, a prefix and a preset for each guard have none of the limits of CheckSharedGuards.
func CheckSeparateGuards(t *testing.T, webPreset, adminPreset string) {
	r := startGuards(t, "SEPARATE_GUARDS=1")
	r.setPreset(webPreset)
	r.setPreset(adminPreset)
	r.protectsEachGuard()

	_, options, _ := strings.Cut(adminPreset, " PREFIX ")
	adminPrefix, _, _ := strings.Cut(options, " ")
	web := r.newBrowser().logIn(user)
	admin := web.adminTab().logIn(user)
	admin.staysOutAfter(func() { r.replies(1, "SESSION", "REVOKE", "USER", user, "PREFIX", adminPrefix) })
	web.sees(user + " 1")

	for _, way := range ways("unset") {
		web, admin = r.logInToBoth()
		admin.staysOutAfter(func() { admin.logOutBy(way) })
		web.sees(user + " 1")
		admin.logIn(otherUser)
		web.staysOutAfter(func() { web.logOutBy(way) })
		admin.sees(otherUser + " 1")
	}
}

// protectsEachGuard ends sessions that have one login each, in every way.
func (r run) protectsEachGuard() {
	for _, b := range []*browser{r.newBrowser(), r.newBrowser().adminTab()} {
		b.logIn(user).staysOutAfter(b.logOut)
		b.logIn(user).staysOutAfter(func() { b.logOutBy("unset") })
		b.logIn(user).staysOutAfter(func() { r.replies(1, "SESSION", "REVOKE", "USER", user) })
		b.logIn(user).staysOutAfter(func() { r.replies(1, "SESSION", "REVOKEALL") })
	}
}
