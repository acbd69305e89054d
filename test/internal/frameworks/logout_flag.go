//go:build long

package frameworks

import (
	"testing"

	"holdfast/test/internal/suite"
)

// CheckLogoutByFlag shows that the preset protects a logout only if that removes the user from the session.
func CheckLogoutByFlag(t *testing.T) {
	flagged := application{name: "Express, flag", dir: "node", command: node("express-flag.js")}
	r := flagged.runOn(t, suite.Start(t).Nodes[0])
	r.setPreset("POLICY PRESET express PATH username")

	b := r.newBrowser().logIn(user)
	b.returnsAfter(b.logOut)
	b.staysOutAfter(func() { r.replies(1, "SESSION", "REVOKE", "USER", user) })
	for _, way := range []string{"unset", "destroy"} {
		b.logIn(user).staysOutAfter(func() { b.logOutBy(way) })
		b.logIn(user).sees(user + " 1")
	}
}
