package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

const markedPolicy = "POLICY SET s: USER @json.u FENCE 10m MARK login"

// read returns the value that a request has read, and will save later.
func (m *sessionMachine) read(key string) string {
	value, _ := m.Do([]string{"GET", key})
	return value.Text
}

// restart replaces the state by its snapshot.
func (m *sessionMachine) restart() {
	m.t.Helper()
	if err := m.Restore(bytes.NewReader(written(m.t, m.Snapshot()))); err != nil {
		m.t.Fatal(err)
	}
}

func handleOf(key string) string { return session.HandleOf([]byte(key)).String() }

// Whichever way the store ends a session, a running request cannot save it under a new id, also if it has deleted the old one
// before. Each ending must spare what its options keep.
func TestEndedSessionGetsNoNewID(t *testing.T) {
	for ending, survives := range map[string]bool{
		"SESSION REVOKE USER 7":                               false,
		"SESSION REVOKE USER 7 PREFIX s: DB 0":                false,
		"SESSION REVOKE HANDLE " + handleOf("s:old"):          false,
		"SESSION REVOKE USER 7 EXCEPT " + handleOf("s:other"): false,
		"SESSION REVOKE USER 7 BEFORE NOW":                    false,
		"SESSION REVOKEALL":                                   false,

		"SESSION REVOKE USER 8":                                      true,
		"SESSION REVOKE USER 7 PREFIX t:":                            true,
		"SESSION REVOKE USER 7 DB 1":                                 true,
		"SESSION REVOKE USER 8 HANDLE " + handleOf("s:old"):          true,
		"SESSION REVOKE USER 7 BEFORE LOGIN":                         true,
		"SESSION REVOKE USER 7 BLOCK 1m EXCEPT " + handleOf("s:old"): true,
		"SESSION REVOKE USER 7 EXCEPT " + handleOf("s:new"):          true,
		"SESSION REVOKEALL EXCEPT " + handleOf("s:old"):              true,
	} {
		for _, deletes := range []bool{false, true} {
			m := newSessionMachine(t, markedPolicy, "POLICY SET t: USER @json.u", `SET s:old {"u":7}`)
			login, value := m.Clock, m.read("s:old")
			m.pass(minute)
			if deletes {
				m.do("DEL s:old")
			}
			m.do(strings.NewReplacer("NOW", fmt.Sprint(m.Clock), "LOGIN", fmt.Sprint(login)).Replace(ending))
			m.restart()
			m.do("SET s:new " + value)
			if got := m.do("EXISTS s:new") == ":1"; got != survives {
				t.Errorf("%s, with the old key deleted: %v: the session survives: %v", ending, deletes, got)
			}
		}
	}
}

func TestStolenCopyDoesNotShareExcept(t *testing.T) {
	m := newSessionMachine(t, markedPolicy, `SET s:stolen {"u":7}`)
	value := m.read("s:stolen")
	m.do("DEL s:stolen")
	m.do("SET s:owner " + value)
	m.do("SESSION REVOKE USER 7 EXCEPT " + handleOf("s:owner"))
	m.do("SET s:thief " + value)
	m.do("SET s:next " + m.read("s:owner"))
	m.want("EXISTS s:thief", ":0")
	m.want("EXISTS s:next", ":1")
}

func TestPaddingHidesNoMark(t *testing.T) {
	m := newSessionMachine(t, markedPolicy, `SET s:old {"u":7}`)
	deep := strings.Repeat("[", scan.MaxDepth) + strings.Repeat("]", scan.MaxDepth)
	padded := `{"cart":` + deep + "," + m.read("s:old")[1:]
	m.do("SESSION REVOKE USER 7")
	m.do("MSET s:old " + padded + " s:new " + padded)
	m.want("DBSIZE", ":0")
	m.do("SET s:old compressed")
	m.want("DBSIZE", ":1")
}

func TestNewIDKeepsLifetime(t *testing.T) {
	m := newSessionMachine(t, markedPolicy+" LIFETIME 1h", `SET s:0 {"u":7}`)
	for i := range 5 {
		m.pass(10 * minute)
		steps := []string{fmt.Sprint("DEL s:", i), fmt.Sprint("SET s:", i+1, " ", m.read(fmt.Sprint("s:", i)))}
		m.do(steps[i%2])
		m.do(steps[1-i%2])
	}
	m.want("TTL s:5", ":600")
	value := m.read("s:5")
	m.pass(11 * minute)
	m.do("SET s:6 " + value)
	m.want("DBSIZE", ":0")
}

func TestNewIDCountsOnceForCap(t *testing.T) {
	m := newSessionMachine(t, markedPolicy+" CAP 2", `SET s:old {"u":7}`)
	m.pass(minute)
	m.do(`SET s:phone {"u":7}`)
	m.pass(4000)
	m.do("SET s:new " + m.read("s:old"))
	m.pass(3000)
	m.do("DEL s:old")
	m.pass(minute)
	m.want("EXISTS s:phone s:new", ":2")
}

func TestRevokeEndsImpersonation(t *testing.T) {
	for _, test := range []struct {
		name  string
		steps []string // MARK stands for the mark of the first login, which is user 7's on s:1
		ends  bool
	}{
		{"on the same key", []string{`SET s:1 {"u":8,"back":7}`}, true},
		{"under a new id", []string{"DEL s:1", `SET s:2 {"u":8,"back":{"ids":[1,2,3,4,5,7]},MARK}`}, true},
		{"in a record in a string", []string{`SET s:1 {"u":8,"token":"{\"of\":7}"}`}, true},
		{"in two saves", []string{`SET s:1 {"u":8,MARK}`, `SET s:1 {"u":8,"back":7,MARK}`}, true},
		{"that is renamed", []string{`SET s:1 {"u":8,"back":7}`, "RENAME s:1 s:2"}, true},
		{"of a third user", []string{`SET s:1 {"u":9,"back":[7]}`, `SET s:1 {"u":8,"back":[7,9]}`}, true},
		{"in an empty session", []string{"DEL s:1", `SET s:2 {"u":8,"hijack_history":["7"]}`}, true},
		{"that is older than the policy", []string{"POLICY DEL s:", `SET s:1 {"u":8,"impersonatedBy":7}`, markedPolicy}, true},
		{"that outlasts a new policy", []string{`SET s:1 {"u":8,"back":7}`, "POLICY SET s: IDLE 1h"}, true},

		{"without the id", []string{`SET s:1 {"u":8,MARK}`}, false},
		{"that has ended", []string{`SET s:1 {"u":8,"back":7}`, `SET s:1 {"u":8}`}, false},
		{"after a logout", []string{`SET s:1 {"impersonator":7,"x":1,MARK}`, `SET s:1 {"u":8,"impersonator":7}`}, false},
		{"in an unrelated session", []string{"DEL s:1", `SET s:2 {"u":8,"friend":7,"can_impersonate":7}`}, false},
	} {
		m := newSessionMachine(t, markedPolicy, `SET s:1 {"u":7}`)
		_, mark, _ := strings.Cut(strings.TrimSuffix(m.read("s:1"), "}"), ",")
		for _, step := range test.steps {
			m.do(strings.Replace(step, "MARK}", mark+"}", 1))
		}
		m.restart()
		m.pass(20 * minute)
		m.want("SESSION COUNT 8", ":1")
		m.do("SESSION REVOKE USER 7")
		if ended := m.do("SESSION COUNT 8") == ":0"; ended != test.ends {
			t.Errorf("an impersonation %s has ended: %v", test.name, ended)
		}
	}
}

func TestLargeRevokeEndsImpersonation(t *testing.T) {
	m := newSessionMachine(t, markedPolicy, `SET s:heir {"u":7}`, `SET s:heir {"u":8,"back":7}`)
	for i := range 5500 {
		m.do(fmt.Sprintf(`SET s:%d {"u":7}`, i))
	}
	value := m.read("s:1")
	m.want("SESSION REVOKE USER 7 JOB 0", "+JOB 1")
	m.do("SET s:new " + value)
	m.want("EXISTS s:heir s:new", ":0")
	m.pass(minute / 2)
	m.want("SESSION REVOKE JOB 1", ":5501")
}

// An impersonation that begins with an empty session has no mark, so only its user's absence shows that it is late.
func TestUnmarkedImpersonationAfterRevoke(t *testing.T) {
	m := newSessionMachine(t, markedPolicy, `SET s:1 {"u":7}`, "SESSION REVOKE USER 7")
	m.do(`SET s:2 {"u":8}`)
	m.do(`SET s:2 {"u":8,"originalUser":7}`)
	m.want("DBSIZE", ":0")
	m.do(`SET s:3 {"u":7}`)
	m.do(`SET s:4 {"u":8,"originalUser":7}`)
	m.want("DBSIZE", ":2")
}

func TestUndoneRevokeLeavesNothing(t *testing.T) {
	m := newSessionMachine(t, markedPolicy, `SET s:1 {"u":7}`, `SET s:1 {"u":8,"back":7}`)
	before := m.Counts().Sessions
	m.Do([]string{"EVAL", "redis.call('session','revoke','user',7) string.rep('x', 1e9)", "0"})
	if after := m.Counts().Sessions; after != before {
		t.Errorf("got %+v, want %+v", after, before)
	}
	m.want("SESSION REVOKE USER 7", ":1")
	m.pass(11 * minute)
	if left := m.Counts().Sessions.Bytes; left != 0 {
		t.Errorf("%d bytes outlast the fences", left)
	}
}

// Only a command that returns a few sessions shows that their browsers have come back.
func TestToolsLeaveSessionsUnread(t *testing.T) {
	for line, isRead := range map[string]bool{
		"GET s:1": true, "MGET s:1 s:2": true, "GETEX s:1": true,
		"STRLEN s:1": false, "DUMP s:1": false, "GETRANGE s:1 0 -1": false, "MGET s:1 s:2 s:3 s:4 s:5": false,
	} {
		m := newSessionMachine(t, markedPolicy+" PROBATION 1m IDLE 1h", "SET s:1 {}")
		m.do(line)
		m.pass(2 * minute)
		if got := m.do("EXISTS s:1") == ":1"; got != isRead {
			t.Errorf("after %s, the session counts as read: %v", line, got)
		}
	}
}

func TestTouchSparesOtherKeys(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: SHAPE [0-9]{2} TOUCH 5%,local", "POLICY SET s:cache: TOUCH 10%", "POLICY SET t: TOUCH 5%")
	for key, want := range map[string]string{"s:12": ":630", "s:presence": ":600", "s:cache:1": ":660", "t:any": ":630"} {
		m.do("SET " + key + " v EX 10")
		m.do("EXPIRE " + key + " 600")
		m.want("TTL "+key, want)
	}
}
