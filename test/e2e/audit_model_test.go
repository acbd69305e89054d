package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// auditModel sends revokes and changes in every way, and afterwards compares the trail with what the store says has happened.
type auditModel struct {
	*auditedCluster
	dice    *rand.Rand
	author  string // the ACL user of the current step
	conn    *harness.Conn
	targets map[string]auditTarget // by the id of the application's user
	changes map[string]int         // how many distinct changes each author has made with each action
}

// auditTarget is a user with sessions whom an author has tried to revoke.
type auditTarget struct {
	author   string
	sessions int
}

const (
	revokeArguments = "for _, user in ipairs(ARGV) do redis.pcall('SESSION', 'REVOKE', 'USER', user) end "
	exceedLimit     = "string.rep('x', 2^30)"
)

// auditSteps has what a client does in one step. The store decides which of the revokes take effect.
var auditSteps = []func(m *auditModel){
	func(m *auditModel) { m.send(revokesOf(m.newTargets(150))...) },
	func(m *auditModel) { m.send(m.revokingScript("")) },
	func(m *auditModel) { m.send(m.revokingScript("error('a mistake undoes nothing')")) },
	func(m *auditModel) { m.send(m.revokingScript(exceedLimit)) },
	func(m *auditModel) { m.send(m.revokingScript("return redis.call('PUBLISH', 'runs', 'twice') + 1")) },
	func(m *auditModel) {
		m.transaction("EXEC", append(revokesOf(m.newTargets(5)), m.revokingScript(""))...)
	},
	func(m *auditModel) {
		m.transaction("DISCARD", append(revokesOf(m.newTargets(5)), m.revokingScript(""))...)
	},
	func(m *auditModel) {
		m.transaction("EXEC", append(revokesOf(m.newTargets(5)), m.revokingScript(""), []string{"EVAL", exceedLimit, "0"})...)
	},
	func(m *auditModel) {
		m.send([]string{"WATCH", "sess:watched"}, []string{"SET", "sess:watched", "1"})
		m.transaction("EXEC", revokesOf(m.newTargets(5))...)
	},
	func(m *auditModel) {
		library := "#!lua name=lib\nredis.register_function('f', function(_, ARGV) " + revokeArguments + exceedLimit + " end) --"
		m.change("function|load", func(mark string) []string { return []string{"FUNCTION", "LOAD", "REPLACE", library + mark} })
		m.send(append([]string{"FCALL", "f", "0"}, m.newTargets(20)...))
	},
	func(m *auditModel) {
		m.change("acl|setuser", func(mark string) []string { return []string{"ACL", "SETUSER", "dave", "reset", ">" + mark, "~" + mark} })
	},
	func(m *auditModel) { // a mass ending, which runs as a job
		m.send(revokesOf([]string{m.newCrowd(5100)})...)
	},
	func(m *auditModel) { // a flood that changes nothing
		var lines [][]string
		for i := range need.Count(120, 1000) {
			absent := strconv.Itoa(1e9 + i)
			lines = append(lines, []string{"CLIENT", "UNBLOCK", absent}, []string{"SESSION", "REVOKE", "USER", absent}, []string{"SWAPDB", "x", "y"})
		}
		m.send(lines...)
	},
}

// Every revoke and change that has taken effect is named once with its author, and no other is confirmed.
func TestAuditTrailIsComplete(t *testing.T) {
	t.Parallel()
	m := &auditModel{auditedCluster: newAuditedCluster(t), dice: rand.New(rand.NewPCG(need.Seed(t), 0)),
		targets: map[string]auditTarget{}, changes: map[string]int{}}
	full := m.addUser("~* &* +@all")
	authors := []string{full, m.addUser("~sess:a* ~sess:watched %R~sess:b* &* +@all -acl"), m.addUser("~* &* +@all -session|revoke")}
	places := []*harness.Node{m.follower, m.agent, m.leader}
	for round := range need.Count(2, 8) {
		for _, i := range m.dice.Perm(len(auditSteps)) {
			m.author = authors[m.dice.IntN(len(authors))]
			if round == 0 {
				m.author = full
			}
			m.conn = m.logIn(places[m.dice.IntN(len(places))], m.author)
			auditSteps[i](m)
			m.conn.Close()
		}
	}
	want := m.revoked()
	m.stop()
	m.compare(m.lines(func(l auditLine) bool { return slices.Contains(authors, l.User) }), want)
}

// compare checks the lines against the users who are revoked, and against the changes.
func (m *auditModel) compare(lines []auditLine, revoked map[string]auditTarget) {
	got, changes := map[string]auditTarget{}, map[string]int{}
	isDisturbed := false // on a slow machine, requests time out or are resent, and then have two lines or an unknown outcome
	for _, line := range lines {
		isDisturbed = isDisturbed || line.Outcome == "UNCERTAIN" || line.With["resent"] != nil
		switch {
		case line.Outcome != "OK" || line.Changed != nil:
		case line.Action != "session|revoke":
			changes[line.User+" "+line.Action] += len(line.details())
			if line.Action == "function|load" && line.With["library"] != "lib" {
				m.t.Errorf("the library is not named: %+v", line)
			}
		default:
			for _, with := range line.details() {
				user := fmt.Sprint(with["user"])
				got[user] = auditTarget{line.User, got[user].sessions + int(with["affected"].(float64))}
			}
		}
	}
	for user := range m.targets {
		isFalse := got[user].sessions > 0 && got[user].author != revoked[user].author
		if isFalse || !isDisturbed && got[user] != revoked[user] {
			m.t.Fatalf("the trail says %+v of %s, and the store %+v", got[user], user, revoked[user])
		}
	}
	m.t.Logf("%d of %d users are revoked, in %d lines; disturbed: %v", len(revoked), len(m.targets), len(lines), isDisturbed)
	if !isDisturbed && (len(got) != len(revoked) || !maps.Equal(changes, m.changes)) {
		m.t.Errorf("the trail names %d users, and has the changes %v, want %v", len(got), changes, m.changes)
	}
}

// send sends a pipeline, and returns the replies, which may be errors.
func (m *auditModel) send(lines ...[]string) []any {
	replies, err := m.conn.Pipeline(lines...)
	must(m.t, err)
	return replies
}

func (m *auditModel) transaction(end string, lines ...[]string) {
	m.send(slices.Concat([][]string{{"MULTI"}}, lines, [][]string{{end}})...)
}

// change makes changes that differ only in what their lines hide.
func (m *auditModel) change(action string, lineWith func(mark string) []string) {
	for range 13 {
		m.markers++
		if outcomeOf(m.send(lineWith(fmt.Sprint(auditMark, m.markers)))[0], nil) == "OK" {
			m.changes[m.author+" "+action]++
		}
	}
}

func (m *auditModel) revokingScript(end string) []string {
	count := []int{1, 20, 1200}[m.dice.IntN(3)]
	return append([]string{"EVAL", revokeArguments + end, "0"}, m.newTargets(count)...)
}

func revokesOf(users []string) (lines [][]string) {
	for _, user := range users {
		lines = append(lines, []string{"SESSION", "REVOKE", "USER", user})
	}
	return lines
}

// newTargets logs in users, of whom a limited ACL user may revoke only some.
func (m *auditModel) newTargets(count int) (users []string) {
	for range count {
		users = append(users, strconv.Itoa(len(m.targets)))
		m.targets[users[len(users)-1]] = auditTarget{m.author, 1}
	}
	const logIn = `for _, user in ipairs(ARGV) do
		redis.call('SET', (user % 3 == 0 and 'sess:b' or 'sess:a') .. user, '{"passport":{"user":"' .. user .. '"}}') end`
	suite.MustDo(m.t, m.leader, append([]string{"EVAL", logIn, "0"}, users...)...)
	return users
}

// newCrowd logs in one user many times.
func (m *auditModel) newCrowd(sessions int) string {
	user := strconv.Itoa(len(m.targets))
	m.targets[user] = auditTarget{m.author, sessions}
	const logIn = `for i = 1, ARGV[2] do redis.call('SET', 'sess:a' .. ARGV[1] .. '-' .. i, '{"passport":{"user":"' .. ARGV[1] .. '"}}') end`
	suite.MustDo(m.t, m.leader, "EVAL", logIn, "0", user, strconv.Itoa(sessions))
	return user
}

// revoked returns the targets who have no session left.
func (m *auditModel) revoked() map[string]auditTarget {
	users, revoked := slices.Collect(maps.Keys(m.targets)), map[string]auditTarget{}
	conn := suite.DialNode(m.t, m.leader)
	for some := range slices.Chunk(users, 1000) {
		var lines [][]string
		for _, user := range some {
			lines = append(lines, []string{"SESSION", "COUNT", user})
		}
		counts, err := conn.Pipeline(lines...)
		must(m.t, err)
		for i, count := range counts {
			if count.(int64) == 0 {
				revoked[some[i]] = m.targets[some[i]]
			}
		}
	}
	return revoked
}
