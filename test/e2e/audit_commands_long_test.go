//go:build long

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// A client that tries not to be seen still leaves a line.
func TestAuditOfUnusualClients(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	for _, at := range []*harness.Node{a.follower, a.agent} {
		user := a.addUser("~* &* +@all -swapdb")
		silent := a.logIn(at, user)
		silent.Send("CLIENT", "REPLY", "OFF")
		silent.Send("SCRIPT", "FLUSH")
		a.await(user, "script|flush")

		conn := a.logIn(at, user)
		suite.Do(t, conn, "FUNCTION", "LOAD", "REPLACE",
			"#!lua name=lib\nredis.register_function('f', function() redis.pcall('SWAPDB', 1, 2) redis.call('FLUSHALL') end)")
		suite.Do(t, conn, "MULTI")
		suite.Do(t, conn, "FCALL", "f", "0")
		suite.Do(t, conn, "EXEC")
		if got := a.await(user, "flushall")[0]; got.Client != conn.LocalAddr().String() || got.With["script"] != true {
			t.Errorf("a function's command at %s: %+v", at, got)
		}
		if got := a.await(user, "swapdb")[0]; got.Outcome != "NOPERM" {
			t.Errorf("a function's denied command at %s: %+v", at, got)
		}

		large := [][]string{{"MULTI"}, {"FLUSHDB"}}
		for range 50 {
			large = append(large, []string{"SET", "large", strings.Repeat("x", 1<<20)})
		}
		wait.Until(t, "a large transaction", func() bool { // a new cluster refuses one until it has set maxmemory
			replies, err := conn.Pipeline(append(large, []string{"EXEC"})...)
			must(t, err)
			_, ran := replies[len(large)].([]any)
			return ran
		})
		if got := a.await(user, "flushdb")[0]; got.Outcome != "OK" || got.Client != conn.LocalAddr().String() {
			t.Errorf("a command of a staged transaction at %s: %+v", at, got)
		}

		_, err := conn.Pipeline(a.sessionWrites(6000)...)
		must(t, err)
		suite.Do(t, conn, "SESSION", "REVOKEALL")
		if got := a.await(user, "session|revokeall")[0]; got.Outcome != "OK" || got.With["affected"] != 6000.0 {
			t.Errorf("a large revoke at %s: %+v", at, got)
		}
	}
	for _, at := range []*harness.Node{a.agent, a.follower} {
		user := a.addUser("+shutdown")
		a.logIn(at, user).Do("SHUTDOWN")
		a.await(user, "shutdown")
	}
	if got := a.lines(func(l auditLine) bool { return l.Action == "session|revokeall" && l.With["resent"] == nil }); len(got) > 2 {
		t.Errorf("two large revokes have left %+v", got)
	}
}

func (a *auditedCluster) sessionWrites(count int) (lines [][]string) {
	for range count {
		a.markers++
		lines = append(lines, []string{"SET", fmt.Sprint("sess:", auditMark, a.markers), `{"passport":{"user":"crowd"}}`})
	}
	return lines
}

func TestFloodHidesNoAdministrator(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	const flood, changes = 900, 30
	user := a.addUser("~* &* +@all -flushall")
	noisy, admin := a.logIn(a.agent, user), a.logIn(a.agent, user)
	for i := range changes {
		lines := [][]string{{"FLUSHALL"}, {"SESSION", "REVOKE", "USER", "ada"}}
		_, err := noisy.Pipeline(slices.Repeat(lines, flood/changes)...)
		must(t, err)
		suite.Do(t, admin, "ACL", "SETUSER", fmt.Sprint("new", i))
	}
	a.stop()

	lines, events := map[string]int{}, map[string]int{}
	for _, line := range a.lines(func(l auditLine) bool { return l.User == user }) {
		lines[line.Action]++
		events[line.Action] += max(line.Count, 1)
	}
	if events["flushall"] < flood || events["session|revoke"] < flood || lines["acl|setuser"] < changes || lines["flushall"] > flood/2 {
		t.Errorf("the lines %v stand for the events %v", lines, events)
	}
}

// Whatever has taken effect has a line, however soon its client hangs up.
func TestAuditOfClientsThatHangUp(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	user := a.addUser("~* &* +@all")
	for i := range 40 {
		conn := a.logIn([]*harness.Node{a.follower, a.agent}[i%2], user)
		conn.Send("ACL", "SETUSER", fmt.Sprint("hasty", i))
		for range i / 2 {
			suite.MustDo(t, a.leader, "PING") // lets the command get further
		}
		conn.Close()
	}
	suite.Do(t, a.logIn(a.agent, user), "ACL", "SETUSER", "hasty")
	for _, name := range suite.MustDo(t, a.leader, "ACL", "USERS").([]any) {
		wait.Until(t, fmt.Sprint("a line for ", name), func() bool {
			return name == "default" || len(a.lines(func(l auditLine) bool { return l.With["name"] == name })) > 0
		})
	}
}

// A mass of real revokes and a flood of commands without effect leave an earlier change in the log and in the bug report.
func TestAuditOfHundredThousandRevokes(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	user := a.addUser("~* &* +@all")
	conn := a.logIn(a.leader, user)
	const revokes, step = 100_000, 2000
	for first := 0; first < revokes; first += step {
		var logins, lines [][]string
		for i := first; i < first+step; i++ {
			logins = append(logins, []string{"SET", fmt.Sprint("sess:", i), fmt.Sprintf(`{"passport":{"user":"%d"}}`, i)})
			lines = append(lines, []string{"SESSION", "REVOKE", "USER", fmt.Sprint(i)}, []string{"CLIENT", "UNBLOCK", fmt.Sprint(1e9 + i)})
		}
		slices.SortStableFunc(lines, func(a, b []string) int { return strings.Compare(a[0], b[0]) }) // lets the revokes share entries
		_, err := conn.Pipeline(append(logins, lines...)...)
		must(t, err)
	}
	report := debugArchive(t, "--nodes", a.leader.Addr)["nodes/"+a.leader.Name+"/log.jsonl"]
	must(t, lacks(report, []string{`"action":"acl|setuser"`, `"msg":"serving"`}))
	a.stop()

	lines, named := a.lines(func(l auditLine) bool { return l.User == user }), map[any]bool{}
	for _, line := range lines {
		for _, with := range line.details() {
			if with["affected"] == 1.0 {
				named[with["user"]] = true
			}
		}
	}
	t.Logf("%d lines and %d bytes of log", len(lines), len(a.leader.Log()))
	if len(named) != revokes || len(lines) > 10_000 {
		t.Errorf("%d lines name %d of %d revoked users", len(lines), len(named), revokes)
	}
}
