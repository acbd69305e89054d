package preset

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/session"
)

func TestGaps(t *testing.T) {
	const own, passport = "user @json.userId", "user @json.(passport.user|passport.user.id|passport.user._id)"
	const web, both = "user @php.@php.login_web_*", "user @php.@php.(login_web_*|login_admin_*)"
	sessions := func(data ...string) (values []string) {
		for _, entries := range data {
			values = append(values, express(entries))
		}
		return values
	}
	symfony := written(t, "php", "symfony-password")
	for _, test := range []struct {
		name, policies string
		values         []string
		user, want     string
	}{
		{"visitors", own, sessions(`"userId":7`, `"cartId":3,"email":"a@b","pendingUserId":8,"agent":"curl","loggedIn":false`), "7", ""},
		{"a moved user", own, sessions(`"userId":7`, `"user":{"id":8}`), "", "seem logged in at user.id"},
		{"another role", own, sessions(`"userId":7,"adminId":1`, `"adminId":1`), "", "seem logged in at adminId"},
		{"a flag alone", own, sessions(`"userId":7`, `"who":8,"isLoggedIn":true`), "", "seem logged in at isLoggedIn"},
		{"guests", own + " guest 0", sessions(`"userId":0,"username":"Visitor 1"`, `"userId":0,"username":"Visitor 2"`), "", ""},
		{"guests with another id", own + " guest none", sessions(`"userId":"none","username":"a"`, `"userId":"none","username":"b"`), "", ""},
		{"a guest in another role", own + " guest 0", sessions(`"userId":0,"staff":{"id":2}`), "", "seem logged in at staff.id"},
		{"a company that outlasts the logout", own, sessions(`"userId":7,"accountId":1`, `"accountId":1`), "1", ""},
		{"an account that is no user's", own, sessions(`"userId":7,"accountId":1`, `"accountId":8`), "", "seem logged in at accountId"},
		{"a login beside Passport's", passport, sessions(`"passport":{"user":7}`, `"username":"ann"`), "", "seem logged in at username"},
		{"the name of a failed login", own, sessions(`"userId":"ann"`, `"last_username":"ann","old":{"username":"ann"}`), "ann", ""},
		{"a company as the user", "user @json.org", sessions(`"org":1,"userId":7`, `"org":1,"userId":8`), "", "log out several people"},
		{"a revoke by another kind of id", own, sessions(`"userId":7,"username":"ann"`), "ann", "hold this id at username"},
		{"a revoke of an unknown role", own, sessions(`"userId":7`, `"pilot":{"id":9}`), "9", "hold this id at pilot.id"},
		{"a company beside an address", "user @json.account.id", sessions(`"account":{"id":1},"email":"a"`, `"account":{"id":1},"email":"b"`), "", "differ at email"},
		{"a name for display", "user @json.username", sessions(`"id":1,"username":"Bob"`, `"id":2,"username":"Bob"`), "", "differ at id"},
		{"addresses from a form", own, sessions(`"userId":1,"email":"a"`, `"userId":1,"email":"b"`), "", ""},
		{"a revoke of a second role", own, sessions(`"userId":2,"adminId":9`), "9", "hold this id at adminId"},
		{"a name with a digit", own, sessions(`"auth0":{"user":{"sub":2}}`), "", "seem logged in at auth0.user.sub"},
		{"the state of a login", own, sessions(`"auth":"state123"`), "", ""},
		{"a framework's login", own, sessions(`"passport":{"user":7}`), "", "seem logged in at passport.user"},
		{"other ids", own + " shape uuid", sessions(`"userId":7`), "", "lie outside every session policy"},
		{"limits alone", "idle 1h", sessions(`"userId":7`), "", "seem logged in at userId"},
		{"no protection on purpose", "fence off", sessions(`"userId":7`), "7", ""},
		{"revokes without a fence", own + " fence off", sessions(`"uid":7`), "", "seem logged in at uid"},
		{"a second guard", web, []string{laravel("web"), laravel("admin")}, "", "seem logged in at login_admin_*"},
		{"two guards in one session", web, []string{laravel("web", "admin")}, "", "second login at login_admin_*"},
		{"a policy for both guards", both, []string{laravel("admin"), laravel("web", "admin")}, "1", ""},
		{"a revoke of the second of them", both, []string{laravel("web", "admin")}, "2", "hold this id at login_admin_*"},
		{"a second firewall", "user @phpsession.x", []string{strings.Replace(symfony, "_security_main", "_security_back", 1)}, "", "_security_back"},
	} {
		var policies []session.Policy
		for pair := range slices.Chunk(strings.Fields(test.policies), 2) {
			policies = append(policies, session.Policy{Prefix: "a:", Kind: pair[0], Value: pair[1]})
		}
		var samples []Sample
		for i, value := range test.values {
			samples = append(samples, Sample{Key: "a:" + strings.Repeat(fmt.Sprint(i), 40), Value: []byte(value)})
		}
		got := Gaps(samples, session.Compile(policies), test.user)
		if len(got) != min(1, len(test.want)) || !strings.Contains(fmt.Sprint(got), test.want) {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
			continue
		}
		if len(got) == 0 {
			continue
		}
		_, option, _ := strings.Cut(got[0].Remedy, "POLICY SET a: ")
		kind, value, _ := strings.Cut(option, " ")
		accepted := session.Policy{Prefix: "a:", Kind: strings.ToLower(kind), Value: strings.Trim(value, `".`)}
		policies = slices.DeleteFunc(policies, func(p session.Policy) bool { return p.Kind == accepted.Kind })
		got = Gaps(samples, session.Compile(append(policies, accepted)), test.user)
		err := session.CheckValue(accepted.Kind, accepted.Value)
		if len(got) > 0 || err != nil {
			t.Errorf("%s: after %s, got %q, %v", test.name, option, got, err)
		}
	}
}

func TestGapsBesideAWorkingPolicy(t *testing.T) {
	id := lower[:32]
	rules := session.Compile([]session.Policy{{Prefix: "sess:", Kind: "user", Value: "@json.uid"}})
	for _, test := range []struct{ key, value, want string }{
		{"sess:cart:7", `{"uid":7}`, "POLICY SET sess: SHAPE"},
		{"sess:cart:7", `{"items":7}`, ""},
		{"blog" + id, express(`"uid":7`), "on the whole prefix"},
		{"web:" + id + ":application-data", express(`"uid":7`), `"web:"`},
		{"cache:page-" + id + "01234567", `s:34:"a:1:{i:0;s:16:"<a name="_token"";}";`, ""},
	} {
		gaps := Gaps([]Sample{{Key: "sess:" + id, Value: []byte(express(`"uid":7`))}, {Key: test.key, Value: []byte(test.value)}}, rules, "")
		got := fmt.Sprintf("%#v", gaps)
		if len(gaps) != min(1, len(test.want)) || !strings.Contains(got, test.want) || strings.Contains(got, id) {
			t.Errorf("%s: got %s, want %q", test.key, got, test.want)
		}
	}
}
