package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
)

// sessionMachine runs lines of words in virtual time, as a node does.
type sessionMachine struct {
	*conversation.Machine
	t       *testing.T
	entries int // that reads have waited for
}

func newSessionMachine(t *testing.T, lines ...string) *sessionMachine {
	m := &sessionMachine{Machine: conversation.NewMachine(), t: t}
	for _, line := range lines {
		if got := m.do(line); strings.HasPrefix(got, "-") {
			t.Fatalf("%s: %s", line, got)
		}
	}
	return m
}

func (m *sessionMachine) do(line string) string {
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.Trim(args[i], `"`)
	}
	calls := callOf(0, args...).Calls
	if cmd, err := fsm.Lookup(calls[0].Args); err == nil && !cmd.Writes(calls[0].Args) {
		for seen := range m.Unseen(m.Clock, calls, false) {
			m.Write(seen[0])
			m.entries++
		}
	}
	return strings.Join(strings.Fields(string(m.Run(0, args))), " ")
}

func (m *sessionMachine) want(line, want string) {
	m.t.Helper()
	if got := m.do(line); got != want {
		m.t.Errorf("%s: got %q, want %q", line, got, want)
	}
}

// pass lets time pass, with the entries that a leader would propose.
func (m *sessionMachine) pass(time fsm.Millis) {
	end := m.Clock + time
	for next, ok := m.NextDeadline(); ok && next <= end; next, ok = m.NextDeadline() {
		m.Clock = max(m.Clock, next)
		m.Reap()
	}
	m.Clock = end
}

const minute = 60_000

func keysOf(m *sessionMachine) string {
	var file strings.Builder
	m.Snapshot().WriteKeys(&file)
	return file.String()
}

func TestCachesHearOfFencingToken(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @json.u FENCE 1m", `SET s:1 {"u":1}`, `SET s:1 {"cart":1}`, "POLICY SET s: MARK logout")
	m.TrackChanges(true)
	m.want("SETNX s:1 {}", ":0")
	if keys, _ := m.Changes(); len(keys) != 1 || !strings.Contains(m.do("GET s:1"), "holdfast_mark") {
		t.Errorf("the changes are %q, and the value is %s", keys, m.do("GET s:1"))
	}
}

// Watchers, subscribers and client-side caches learn nothing of a late write.
func TestLateWriteLeavesNoTrace(t *testing.T) {
	for _, line := range []string{"SET s:gone ann", "SETEX s:left 9 ann", "APPEND s:left ann", "HSET h:1 user ann", "RENAME draft s:left",
		"COPY draft s:gone", "RESTORE s:left 0 DUMP REPLACE", "EVAL redis.call('set','s:gone','ann') 0"} {
		setup := []string{"POLICY SET s: USER @text FENCE 1m", "POLICY SET h: FIELD user FENCE 1m", "CONFIG SET notify-keyspace-events KEAn",
			"MSET s:gone ann s:left ann draft ann", "DEL s:gone", `SET s:left ""`, "HSET h:1 user ann cart 1", "HDEL h:1 user",
			"WATCH 1 s:gone s:left h:1 draft"}
		m, twin := newSessionMachine(t, setup...), newSessionMachine(t, setup...) // a snapshot of m would make it copy its values
		m.TrackChanges(true)
		args, before, memory := strings.Fields(line), keysOf(twin), m.Memory().Used
		if args[0] == "RESTORE" {
			dump, _ := m.Do([]string{"DUMP", "draft"})
			args[3] = dump.Text
		}
		reply := m.Run(0, args)
		if changes, _ := m.Changes(); reply.IsError() || len(m.Events())+len(changes) > 0 || keysOf(m) != before || m.Memory().Used != memory {
			t.Errorf("%s: reply %q, events %v, changes %q", line, reply, m.Events(), changes)
		}
		exec := callOf(0, "DBSIZE")
		if exec.Multi, exec.Watch = true, 1; string(m.Write(exec)) == string(fsm.NilArray) || m.Counts().Sessions.Dropped != 1 {
			t.Errorf("%s aborts a transaction, or is not counted", line)
		}
		if m.do("SET s:gone bob"); len(m.Events()) != 2 {
			t.Errorf("a write that passes the fence has the events %v", m.Events())
		}
	}
}

func TestFence(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @json.user FENCE 1m", "POLICY SET d: USER @text FENCE 1m,delete", "POLICY SET a: FIELD user FENCE 1m,all")
	const ann = `{"user":7}`
	m.do("SET s:1 " + ann)
	m.do("SET s:1 damaged")
	m.want("SESSION COUNT 7", ":1") // unreadable is no logout
	if got := m.Counts().Sessions; got.Unreadable != 1 || got.Users != 1 || got.Logins != 1 || got.Endings != 0 {
		t.Errorf("got %+v", got)
	}
	m.do("DEL s:1")
	m.do("FLUSHALL")
	m.pass(minute - 1)
	m.do("SET s:1 " + ann)
	m.want("EXISTS s:1", ":0")
	m.pass(1)
	m.do("SET s:1 " + ann + " PX 5")
	m.pass(5) // the application's own TTL sets no fence, and neither does a flush
	m.do("SET s:1 " + ann)
	m.do("FLUSHALL")
	m.do("SET s:1 " + ann)
	m.want("EXISTS s:1", ":1")

	m.do("SET d:1 ann")
	m.do(`SET d:1 ""`)
	m.want("EXISTS d:1", ":0")

	m.do("HSET a:1 user ann cart 1")
	m.do("HDEL a:1 user")
	m.do("HSET a:1 cart 2") // the key is still in use
	m.want("HGET a:1 cart", "$1 2")
	m.do("RENAME a:1 a:2")
	m.want("HSET a:1 cart 3", ":1")
	m.want("EXISTS a:1", ":0")
	m.pass(minute)
	if got := m.Counts().Sessions; got.Fences != 0 {
		t.Errorf("got %+v", got)
	}
}

func TestLifetime(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @text LIFETIME 10m TOUCH 50%", `SET s:1 ""`)
	m.pass(9 * minute)
	m.do("SET s:1 ann EX 3600") // it counts from the login
	m.pass(4 * minute)
	m.do("RENAME s:1 s:2")
	m.do("EXPIRE s:2 3600")
	touch := callOf(0, "EXPIRE", "s:2", "3600")
	if !m.AnswersTouches(func() fsm.Millis { return m.Clock }, []fsm.Request{touch}, 1) {
		t.Error("a touch needs the log although it cannot change anything")
	}
	m.want("TTL s:2", ":360")
	m.Clock += 6*minute - 1
	m.want("GET s:2", "$3 ann")
	m.Clock++
	m.want("SESSION COUNT ann", ":0")
	m.want("SET s:2 ann EX 3600", "+OK") // a request that was in flight
	m.want("EXISTS s:2", ":0")
}

func TestIdle(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @text IDLE 16m", "SET s:1 ann EX 86400", "SET s:2 ann EX 3000")
	for range 3600 {
		m.pass(1000)
		m.want("GET s:1", "$3 ann")
		m.do("GET s:2")
	}
	if m.entries > 2*60 {
		t.Errorf("reads have caused %d entries, want one a minute for each key at most", m.entries)
	}
	m.want("EXISTS s:2", ":0") // at its own TTL
	for range 20 {
		m.pass(16*minute - 1)
		m.want("GET s:1", "$3 ann")
	}
	m.pass(16*minute - 1)
	m.want("EXISTS s:1", ":1") // which is no use
	m.pass(minute + 1)
	m.want("GET s:1", "$-1")
}

func TestProbation(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @json.user PROBATION 1h", "MSET s:crawler {} s:form {} s:login {} s:unreadable {", "EXPIRE s:form 7200")
	m.do(`SET s:login {"user":1}`)
	m.do("SET s:crawler {}")
	m.pass(30 * minute)
	m.do("GET s:form")
	m.want("TTL s:form", ":5400")
	m.pass(30 * minute)
	m.want("EXISTS s:crawler", ":0")
	m.want("EXISTS s:form s:login s:unreadable", ":3")
}

// Writes that return the value are reads too.
func TestWritesThatEndProbation(t *testing.T) {
	for _, line := range []string{"GETEX k", "GETSET k {}", "HGETEX k FIELDS 1 a", "HGETDEL k FIELDS 1 a"} {
		m := newSessionMachine(t, "POLICY SET k USER @json.user PROBATION 1h", "SET k {}")
		if line[0] == 'H' {
			m = newSessionMachine(t, "POLICY SET k FIELD user PROBATION 1h", "HSET k a 1 b 2")
		}
		m.want("TTL k", ":3600")
		m.do(line)
		m.want("TTL k", ":-1")
	}
}

func TestOnlySessionsAreTouched(t *testing.T) {
	const uuid = "01234567-89ab-cdef-0123-456789abcde"
	m := newSessionMachine(t, "POLICY SET s: USER @json.user FENCE 1m,all LIFETIME 1h", `POLICY SET "" USER @json.user SHAPE uuid IDLE 1h`,
		"POLICY SET n: FENCE 1m,all", "SADD s:online ann", "HSET s:settings a 1", "INCR s:counter", "RPUSH queue a b",
		"MSET "+uuid+"0 text "+uuid+`1 {"job":1} n:plain 1`,
		`MSET s:1 {"user":1} s:2 encrypted n:1 encrypted `+uuid+`2 {"user":1}`, "SESSION SETUSER n:1 ann")
	handle, _ := m.Do([]string{"SESSION", "HANDLE", "s:online"})
	m.want("SESSION REVOKE HANDLE "+handle.Text, ":0")
	m.do("HSET s:named a 1")
	m.do("SESSION SETUSER s:named ann") // which makes it a session
	m.want("SESSION REVOKEALL", ":5")
	m.do("HSET s:named a 1")
	m.want("EXISTS s:named", ":0")
	for _, key := range []string{"s:1", "n:1"} { // both are fenced
		m.want("LMOVE queue "+key+" LEFT LEFT", "$1 "+map[byte]string{'s': "a", 'n': "b"}[key[0]])
		m.want("LLEN "+key, ":1")
	}
	m.do("DEL s:counter")
	m.want("INCR s:counter", ":1")
	m.pass(120 * minute)
	m.want("EXISTS s:online s:settings s:counter s:1 n:plain "+uuid+"0 "+uuid+"1", ":7")
	m.want("SESSION CHECK", ":8")
}

// Under MARK login, sessions that are older than the policy get their fencing tokens at once, since PHP saves only what has changed.
func TestReindexedSessionsGetFencingTokens(t *testing.T) {
	m := newSessionMachine(t, "SET s:1 user|i:7; EX 100", "POLICY SET s: USER @phpsession.user FENCE 1m MARK login")
	read, _ := m.Do([]string{"GET", "s:1"})
	m.want("TTL s:1", ":100")
	m.do("DEL s:1")
	m.Run(0, []string{"SET", "s:1", read.Text})
	m.want("EXISTS s:1", ":0")
	m.do("SET s:1 user|i:7;")
	m.want("SESSION COUNT 7", ":1")
}

// Where a value can carry no fencing token, a login is dropped once, and the key is freed so that the next attempt gets a new id.
func TestLoginsWithoutFencingTokens(t *testing.T) {
	for _, lines := range []string{
		`SET s cipher;SESSION SETUSER s ann;SESSION SETUSER s "";SESSION SETUSER s ann`,
		"HSET h u ann cart 1;HDEL h u;HSET h u bob;HSET h u ann",
		"HSET h u ann cart 1;HDEL h u;HSET h u ann;HSET h cart 2", // and a fence against all keeps it from coming back in part
	} {
		policies := "POLICY SET s USER @json.u FENCE 1m MARK logout;POLICY SET h FIELD u FENCE 1m,all MARK logout;"
		newSessionMachine(t, strings.Split(policies+lines, ";")...).want("DBSIZE", ":0")
	}
}

// A session that ends before the pass has marked it keeps its id from a login for a minute, not for the whole fence.
func TestFenceOfSessionWithoutToken(t *testing.T) {
	line := []string{"MSET"}
	for i := range 3000 {
		line = append(line, fmt.Sprint("s:", i), `{"u":1}`)
	}
	m := newSessionMachine(t, strings.Join(line, " "), "POLICY SET s: USER @json.u FENCE 10m MARK login")
	for i := range 3000 {
		m.do(fmt.Sprint("DEL s:", i))
	}
	m.pass(minute)
	m.do(strings.Join(line, " "))
	m.want("DBSIZE", ":3000")
}

func TestDormantFencesAreBounded(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @text FENCE 1m")
	for range 100 {
		m.do("INCR s:1")
	}
	m.do("DEL s:1")
	m.do("SET s:1 99")
	if got := m.Counts().Sessions; got.Fences != 17 || got.Dropped != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestBlock(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @text", "POLICY SET t: USER @text", "MSET s:1 ann s:kept ann")
	kept, _ := m.Do([]string{"SESSION", "HANDLE", "s:kept"})
	m.want("SESSION REVOKE USER ann BLOCK 30s PREFIX s: EXCEPT "+kept.Text, ":1")
	m.do("SESSION REVOKE USER ann BLOCK 1s PREFIX s: EXCEPT " + kept.Text)
	m.pass(29_999)
	m.do("MSET s:2 ann s:3 bob t:1 ann")
	m.do("RENAME s:kept s:renamed")
	m.want("MGET s:2 s:3 t:1 s:renamed", "*4 $-1 $3 bob $3 ann $3 ann")
	m.pass(1)
	m.do("SET s:2 ann")
	m.want("EXISTS s:2", ":1")
}

func TestDropsAreBounded(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @text FENCE 1m", "SET s:1 ann", "DEL s:1")
	for range 300 {
		m.do("SET s:1 ann")
	}
	if err := m.Restore(bytes.NewReader(written(t, m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	if got := m.do("SESSION DROPPED"); !strings.HasPrefix(got, "*128 ") || strings.Contains(got, "s:1") || m.PrefixStats()[0].Dropped != 300 {
		t.Errorf("got %.200s and %+v", got, m.PrefixStats())
	}
}

func TestMisfits(t *testing.T) {
	for lines, want := range map[string]string{
		`MSET s:1 {} s:2 {}`:                                             "",
		`MSET s:1 {} s:2 {} s:3 {"uid":1}`:                               "has never found a user, in 3 keys",
		`MSET s:1 {} s:2 {} s:3 {} s:4 {"user":1};DEL s:4`:               "",
		`MSET s:1 a s:2 b s:3 c s:4 {"user":1} s:counter 1`:              "cannot read 3 of its 4 sessions",
		`MSET s:1 a s:2 b s:3 c;POLICY SET s: USER @text`:                "",
		`MSET s:1 a s:2 b s:3 c;POLICY SET s: USER "" IDLE 1h`:           "",
		`MSET s:1 {"user":1} s:2 {} s:3 {};POLICY SET s: USER @json.uid`: "has never found a user, in 3 keys",
	} {
		m := newSessionMachine(t, strings.Split("POLICY SET s: USER @json.user;"+lines, ";")...)
		if got := m.PrefixStats()[0].Warning; got != want {
			t.Errorf("%s: got %q, want %q", lines, got, want)
		}
	}
}

func TestCap(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @text CAP 2", "POLICY SET t: USER @text CAP 2", "MSET s:phone ann t:1 ann")
	m.pass(minute)
	m.do("SET s:laptop ann")
	m.pass(4000)
	m.do("SET s:rotated ann") // before the old key is deleted
	m.pass(2000)
	m.do("DEL s:laptop")
	m.pass(minute)
	m.want("GET s:phone", "$3 ann")
	for _, call := range m.TakeReads() {
		m.Write(fsm.Request{Calls: []fsm.Call{call}})
	}
	m.do("SET s:tablet ann")
	m.pass(6000)
	m.do("SET s:rotated ann")
	m.want("MGET s:phone s:rotated s:tablet t:1", "*4 $3 ann $-1 $3 ann $3 ann")
}

// A read reaches the log unless a write has marked the session as used since, however old the log's clock is.
func TestOvertakenReads(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @text", "MSET s:1 ann s:2 bob")
	read := func(key string) { m.Read(m.Clock+minute, 0, callOf(0, "GET", key).Calls) }
	read("s:1")
	if calls := m.TakeReads(); len(calls) != 1 {
		t.Errorf("a read on an idle node gives %v", calls)
	}
	read("s:1")
	read("s:2")
	m.pass(minute)
	m.do("EXPIRE s:1 100")
	if calls := m.TakeReads(); len(calls) != 1 || len(calls[0].Args[1]) != 8 {
		t.Errorf("two reads, of which one was overtaken, give %v", calls)
	}
}

func TestSessionList(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @text", "POLICY SET s:admin: LIFETIME 1h IDLE 16m", "SET s:admin:1 ann")
	began := m.Clock
	m.pass(2 * minute)
	m.do("GET s:admin:1")
	m.do("SET s:2 ann")
	entry := func(key, times string, args ...any) string {
		return fmt.Sprintf(" %%8 $6 handle %s $6 prefix $2 s: $2 db :0 "+times, append([]any{m.do("SESSION HANDLE " + key)}, args...)...)
	}
	m.want("SESSION LIST ann PREFIX s:", "*2"+
		entry("s:admin:1", "$5 began :%d $4 seen :%d $7 expires :%d $12 lifetime-end :%d $8 idle-end :%[4]d", began, m.Clock, m.Clock+17*minute, began+60*minute)+
		entry("s:2", "$5 began :%d $4 seen :%[2]d $7 expires $-1 $12 lifetime-end $-1 $8 idle-end $-1", m.Clock))
	m.want(fmt.Sprint("SESSION REVOKEALL BEFORE ", m.Clock), ":1")
	m.want("EXISTS s:2", ":1")
}

// Existing keys are indexed in steps. Meanwhile logouts hold, a revoke says that it cannot run, and snapshots have the progress.
func TestBackgroundIndexing(t *testing.T) {
	const keys = 5000
	line := []string{"MSET"}
	for i := range keys {
		line = append(line, fmt.Sprint("s:", i), fmt.Sprint("user", i%50))
	}
	m := newSessionMachine(t, strings.Join(line, " "))
	plain := m.Memory().Used
	m.do("POLICY SET s: USER @text FENCE 1h")
	for i := 0; i < 500; i += 50 {
		m.do(fmt.Sprint("DEL s:", i))
		m.do(fmt.Sprint("SET s:", i, " user0"))
	}
	steps := 0
	for ; m.Counts().Sessions.Indexing > 0; steps++ {
		if got := m.do("SESSION REVOKE USER user0"); !strings.HasPrefix(got, "-TRYAGAIN") {
			t.Fatalf("a revoke answers %q", got)
		}
		if err := m.Restore(bytes.NewReader(written(t, m.Snapshot()))); err != nil {
			t.Fatal(err)
		}
		m.pass(8)
	}
	m.want("SESSION CHECK", fmt.Sprint(":", keys-10))
	if grown := m.Memory().Used - plain; steps < 4 || grown < 70*keys || grown > 100*keys {
		t.Errorf("%d steps, and %d bytes for each session", steps, grown/keys)
	}
	m.do("POLICY SET s: LIFETIME 1h")                               // which leaves the index whole
	m.want("SESSION REVOKE USER user0 BEFORE 1000000000000", ":90") // their logins may be that old
	m.do("POLICY DEL s:")
	m.pass(1000)
	if got := m.Counts().Sessions; got.Bytes != 0 || got.Indexing != 0 {
		t.Errorf("got %+v", got)
	}
	m.want("TTL s:1", ":-1")
}

// Checks of the cap outlive the last policy by some seconds. A node that restores a snapshot meanwhile must run them too.
func TestCapChecksAfterLastPolicy(t *testing.T) {
	setup := []string{"POLICY SET s: USER @text CAP 1", "SET s:1 ann", "POLICY DEL s:"}
	m, restored := newSessionMachine(t, setup...), newSessionMachine(t, setup...)
	if err := restored.Restore(bytes.NewReader(written(t, m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if a, b := m.Memory().Used, restored.Memory().Used; a != b || digest(m.Machine.Machine) != digest(restored.Machine.Machine) {
			t.Errorf("the states differ; they take %d and %d bytes", a, b)
		}
		for _, m := range []*sessionMachine{m, restored} {
			m.Clock += minute
			m.Reap()
		}
	}
}

// A login that was stamped by a clock that ran ahead may be earlier than any time.
func TestRevokeAfterClockCorrection(t *testing.T) {
	for _, line := range []string{"SESSION REVOKEALL", "SESSION REVOKE USER ann BEFORE NOW"} {
		m := newSessionMachine(t, "POLICY SET s: USER @text")
		m.Clock += 60 * minute
		m.do("SET s:1 ann")
		m.Clock -= 59 * minute
		m.Apply(m.Index()+1, fsm.AppendClockCorrection(nil, m.Clock))
		m.want(strings.Replace(line, "NOW", fmt.Sprint(m.Clock), 1), ":1")
	}
}
