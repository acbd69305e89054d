package detect

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestGaps(t *testing.T) {
	const own, byPassport = "user @json.userId", "user @json.(" + passport + ")"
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
		{"a moved user", own, sessions(`"userId":7`, `"user":{"id":8}`), "", "missed-login user.id"},
		{"another role", own, sessions(`"userId":7,"adminId":1`, `"adminId":1`), "", "missed-login adminId"},
		{"a flag alone", own, sessions(`"userId":7`, `"who":8,"isLoggedIn":true`), "", "missed-login isLoggedIn"},
		{"guests", own + " guest 0", sessions(`"userId":0,"username":"Visitor 1"`, `"userId":0,"username":"Visitor 2"`), "", ""},
		{"guests with another id", own + " guest none", sessions(`"userId":"none","username":"a"`, `"userId":"none","username":"b"`), "", ""},
		{"a guest in another role", own + " guest 0", sessions(`"userId":0,"staff":{"id":2}`), "", "missed-login staff.id"},
		{"a company that outlasts the logout", own, sessions(`"userId":7,"accountId":1`, `"accountId":1`), "1", ""},
		{"an account that accompanies no user", own, sessions(`"userId":7`, `"accountId":8`), "", "missed-login accountId"},
		{"a login beside Passport's", byPassport, sessions(`"passport":{"user":7}`, `"username":"ann"`), "", "missed-login username"},
		{"the name of a failed login", own, sessions(`"userId":"ann"`, `"last_username":"ann","old":{"username":"ann"}`), "ann", ""},
		{"a company as the user", "user @json.org", sessions(`"org":1,"userId":7`, `"org":1,"userId":8`), "", "shared-id userId"},
		{"a revoke by another kind of id", own, sessions(`"userId":7,"username":"ann"`), "ann", "holds-id username"},
		{"a revoke of an unknown role", own, sessions(`"userId":7`, `"pilot":{"id":9}`), "9", "holds-id pilot.id"},
		{"a company beside an address", "user @json.account.id", sessions(`"account":{"id":1},"email":"a"`, `"account":{"id":1},"email":"b"`), "", "shared-id email"},
		{"a name for display", "user @json.username", sessions(`"id":1,"username":"Bob"`, `"id":2,"username":"Bob"`), "", "shared-id id"},
		{"addresses from a form", own, sessions(`"userId":1,"email":"a"`, `"userId":1,"email":"b"`), "", ""},
		{"a revoke of a second role", own, sessions(`"userId":2,"adminId":9`), "9", "holds-id adminId"},
		{"an impersonation", own, sessions(`"userId":2,"hijack_history":[9]`), "9", "holds-id hijack_history.0"},
		{"a long id under any name", own, sessions(`"userId":2`, `"piloto":4711`), "4711", "holds-id piloto"},
		{"a short id in a counter", own, sessions(`"userId":2`, `"views":2`), "2", ""},
		{"a customer of pretix", own, sessions(`"userId":2`, `"customer_auth_id:1":4`), "", "missed-login customer_auth_id:*"},
		{"a token of keycloak-connect", own, sessions(`"userId":2`, `"keycloak-token":"{\"id_token\":\"e30.eyJzdWIiOiJhZGEifQ.c2ln\"}"`), "",
			"missed-login keycloak-token.@json.id_token.@jwt.sub"},
		{"session ids as users", "user @json.sid", sessions(`"sid":"` + strings.Repeat("0", 40) + `"`), "", "session-ids "},
		{"a name with a digit", own, sessions(`"auth0":{"user":{"sub":2}}`), "", "missed-login auth0.user.sub"},
		{"the state of a login", own, sessions(`"auth":"state123"`), "", ""},
		{"a framework's login", own, sessions(`"passport":{"user":7}`), "", "missed-login " + passport},
		{"other ids", own + " shape uuid", sessions(`"userId":7`), "", "other-ids "},
		{"limits alone", "idle 1h", sessions(`"userId":7`), "", "missed-login userId"},
		{"no protection on purpose", "fence off", sessions(`"userId":7`), "7", ""},
		{"revokes without a fence", own + " fence off", sessions(`"uid":7`), "", "missed-login uid"},
		{"a second guard", web, []string{laravel("web"), laravel("admin")}, "", "missed-login login_admin_*"},
		{"two guards in one session", web, []string{laravel("web", "admin")}, "", "second-login login_admin_*"},
		{"a policy for both guards", both, []string{laravel("admin"), laravel("web", "admin")}, "1", ""},
		{"a revoke of the second of them", both, []string{laravel("web", "admin")}, "2", "holds-id login_admin_*"},
		{"a second firewall", "user @phpsession.x", []string{strings.Replace(symfony, "_security_main", "_security_back", 1)}, "", "missed-login " + "_security_back" + symfonyUser + ".id"},
	} {
		var policies []string
		for pair := range slices.Chunk(strings.Fields(test.policies), 2) {
			policies = append(policies, "a:", pair[0], pair[1])
		}
		var samples []Sample
		for i, value := range test.values {
			samples = append(samples, Sample{Key: "a:" + strings.Repeat(fmt.Sprint(i), 40), Value: []byte(value)})
		}
		gaps := func(policies ...string) []Issue {
			return filter(allIssues(planFor(samples, Answers{Revoked: test.user}, policies...)), func(i Issue) bool { return i.InForce && !i.Accepted && i.Code != UnmarkedSaves })
		}
		got := gaps(policies...)
		if len(got) != min(1, len(test.want)) || len(got) == 1 && got[0].Name+" "+got[0].Path != test.want {
			t.Errorf("%s: got %v, want %q", test.name, got, test.want)
			continue
		}
		if len(got) == 0 {
			continue
		}
		accept := got[0].Accept
		if left := gaps(append(policies, accept[2], strings.ToLower(accept[3]), accept[4])...); len(left) > 0 {
			t.Errorf("%s: after %s, got %v", test.name, accept, left)
		}
	}
}

// Before the policy ACCEPT, an operator accepted a gap with an alternative of USER that matches nothing.
func TestIgnoringPaths(t *testing.T) {
	id := lower + "0123"
	for _, test := range []struct{ value, user, ignores string }{
		{express(`"adminId":1`), "@json.uid", "|@json.ignore.adminId"},
		{express(`"staff":{"id":1}`), "@json.uid", "|@json.ignore.staff.id"},
		{express(`"passport":{"user":1}`), "@json.uid", "|@json.ignore.express"},
		{laravel("admin"), "@php.@php.login_web_*", "|@php.@php.ignore.login_admin_"},
	} {
		for path, want := range map[string]int{test.user: 1, test.user + test.ignores: 0} {
			if gaps := planFor([]Sample{{Key: "a:" + id, Value: []byte(test.value)}}, Answers{}, "a:", "user", path).Gaps(); len(gaps) != want {
				t.Errorf("%s under %s: got %v", test.value, path, gaps)
			}
		}
	}
}

func TestGapsBesideAWorkingPolicy(t *testing.T) {
	id := lower[:32]
	for _, test := range []struct{ key, value, want string }{
		{"sess:cart:7", `{"uid":7}`, "POLICY SET sess: SHAPE"},
		{"sess:cart:7", `{"items":7}`, ""},
		{"blog" + id, express(`"uid":7`), "on the whole prefix"},
		{"web:" + id + ":application-data", express(`"uid":7`), `"web:"`},
		{"cache:page-" + id + "01234567", `s:34:"a:1:{i:0;s:16:"<a name="_token"";}";`, ""},
	} {
		samples := []Sample{{Key: "sess:" + id, Value: []byte(express(`"uid":7`))}, {Key: test.key, Value: []byte(test.value)}}
		gaps := planFor(samples, Answers{}, "sess:", "user", "@json.uid").Gaps()
		got := fmt.Sprintf("%#v", gaps)
		if len(gaps) != min(1, len(test.want)) || !strings.Contains(got, test.want) || strings.Contains(got, id) {
			t.Errorf("%s: got %s, want %q", test.key, got, test.want)
		}
	}
}
