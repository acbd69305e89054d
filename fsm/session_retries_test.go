package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func (m *sessionMachine) droppedLogins() (count int, remedy string) {
	audit := m.AuditPolicies()[0]
	return audit.DroppedLogins, audit.LoginRemedy
}

// The audit reports dropped logins exactly for the applications whose users have to log in twice. A tenth of all logouts have a
// late write, and a fifth of the users return at once.
func TestDroppedLoginsAreNoticed(t *testing.T) {
	eachAppBehavior(t, func(t *testing.T, v *visitor, exact bool, dice *rand.Rand) {
		visit := func(user string) (twice bool) {
			v.id += 10
			v.request("login", user)
			running, returns := v.load(), dice.IntN(5) == 0
			v.request("logout", "goodbye")
			if dice.IntN(10) == 0 {
				v.save(running)
			}
			if !returns {
				return false
			}
			v.m.pass(5000)
			v.request("login", user)
			twice = v.user() != user
			if twice {
				v.m.pass(5000)
				v.request("login", user)
			}
			return twice
		}
		retries := 0
		for i := range 1000 {
			if visit(fmt.Sprint("user", i)) {
				retries++
			}
		}
		v.m.reload()
		count, _ := v.m.droppedLogins()
		if (retries == 0) != exact || (count == 0) != exact {
			t.Fatalf("%d users had to log in twice, and the audit counts %d", retries, count)
		}
	})
}

func TestEvidenceOfDroppedLogins(t *testing.T) {
	const readable, unreadable = "USER @json.u FENCE 10m MARK logout", "FENCE 10m,all"
	const cleared = `SET s:a# {"u":#};SET s:a# {"bye":1};SET s:a# {"u":#};`
	const twice = cleared + `SET s:b# {"u":#}`
	for _, c := range []struct {
		name, policy, story string // # stands for a user
		users, want         int
		remedy              string
	}{
		{"a login that clears", readable, twice, 3, 3, "MARK login"},
		{"too few", readable, twice, 2, 0, ""},
		{"one user, again and again", readable, strings.ReplaceAll(twice, `"u":#`, `"u":1`), 3, 3, "MARK login"},
		{"late writes alone", readable, cleared + "PING", 9, 0, ""},
		{"other users' logins", readable, cleared + `SET s:b# {"u":10#}`, 9, 0, ""},
		{"logins much later", readable, cleared + `wait;SET s:b# {"u":#}`, 9, 0, ""},
		{"most users stay away", readable, twice + ";" + strings.ReplaceAll(cleared, "#", "1#") + strings.ReplaceAll(cleared, "#", "2#") + "PING", 9, 0, ""},
		{"a session that ends in a request", readable, `SET s:a# {"u":#};SESSION REVOKE USER #;SET s:a# {"u":#};SET s:b# {"u":#}`, 9, 0, ""},
		{"a login that keeps the mark", "USER @json.u FENCE 10m MARK login", twice, 9, 0, ""},
		{"a trial", "USER @json.u FENCE 10m,observe MARK logout", twice, 9, 0, ""},
		{"a reused id", unreadable, "SET s:# x;DEL s:#;SET s:# y;SESSION SETUSER s:# u#", 3, 3, "FENCE off"},
		{"a reused id of a readable session", "USER @json.u FENCE 10m,all", `SET s:# {"u":#};DEL s:#;SET s:# {"u":#};SESSION SETUSER s:# #`, 3, 3, "FENCE 600s"},
		{"a replaced id", unreadable, "SET s:a# x;DEL s:a#;SET s:a# x;SET s:b# y;SESSION SETUSER s:b# u#", 9, 0, ""},
	} {
		m := newSessionMachine(t, "POLICY SET s: "+c.policy)
		for user := range c.users {
			for line := range strings.SplitSeq(strings.ReplaceAll(c.story, "#", fmt.Sprint(user+1)), ";") {
				if line == "wait" {
					m.pass(61_000)
				} else {
					m.do(line)
				}
			}
		}
		m.reload()
		count, remedy := m.droppedLogins()
		if count != c.want || !strings.Contains(remedy, c.remedy) {
			t.Errorf("%s: got %d and %q, want %d and %q", c.name, count, remedy, c.want, c.remedy)
		}
		if c.remedy != "" {
			m.do("POLICY SET s: " + c.remedy)
		} else {
			m.pass(3601_000)
			m.do("SET tick 1")
		}
		if count, _ := m.droppedLogins(); count != 0 {
			t.Errorf("%s: the report has not ended", c.name)
		}
	}
}

// The printed fix lets a user log in again on the id of a deleted session that Holdfast cannot read.
func TestRemedyAdmitsLoginsOnReusedIDs(t *testing.T) {
	for _, fence := range []string{"10m", "10m,all"} {
		m := newSessionMachine(t, "POLICY SET s: FENCE "+fence)
		logsInAgain := func(key string) bool {
			for _, line := range []string{"SET # x", "SESSION SETUSER # ann", "DEL #", "SET # y", "SESSION SETUSER # ann"} {
				m.do(strings.ReplaceAll(line, "#", key))
			}
			return m.do("SESSION COUNT ann") == ":1"
		}
		if logsInAgain("s:before") {
			t.Fatalf("FENCE %s has not dropped the login", fence)
		}
		_, remedy := m.droppedLogins()
		m.do(regexp.MustCompile(`POLICY SET [^,]*`).FindString(remedy))
		if !logsInAgain("s:after") {
			t.Errorf("FENCE %s: the login is still dropped after %q", fence, remedy)
		}
	}
}
