package fsm

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// fullStore returns a machine with sessions of several frameworks, whose memory exceeds the limit by the given share.
func fullStore(v Version, percent int) *versioned {
	m := newVersioned(v)
	m.do("POLICY|SET|s:|USER|@json.u|SHAPE|[a-z]{3}|FENCE|1m")
	m.do("POLICY|SET|spring:sessions:|FIELD|user|ENDED|timeout|SHAPE|[a-z]{3}")
	m.do(`SET|s:ada|{"u":"ada","cart":"12345"};SET|s:any|{"cart":"1234567890"};SET|s:odd|unreadable;SET|s:num|17;SET|s:other|12345`)
	m.do("HSET|spring:sessions:ada|user|ada|seen|100;SADD|spring:expirations|ada;SET|s:active-sessions-ada|[1,2]")
	m.do("SET|cache|" + strings.Repeat("x", 100_000))
	m.limitTo(m.usedMemory() * 100 / (100 + percent))
	return m
}

func TestWritesAtLimit(t *testing.T) {
	const oom = "-OOM"
	long := strings.Repeat("x", 2*smallGrowth)
	for _, test := range []struct{ what, line, near, far string }{
		{"a logout", `SET|s:ada|{}`, "+OK", "+OK"},
		{"a logout with a farewell", `SETEX|s:ada|60|{"flash":"You have been logged out."}`, "+OK", "+OK"},
		{"a logout that adds much", `SET|s:ada|{"flash":"` + long + `"}`, "+OK", oom},
		{"a logout that adds more than the overshoot", `SET|s:ada|{"flash":"` + strings.Repeat(long, 100) + `"}`, oom, oom},
		{"a save of the same length", `SET|s:ada|{"u":"ada","cart":"54321"}`, "+OK", "+OK"},
		{"a longer save", `SET|s:ada|{"u":"ada","cart":"123456"}`, oom, oom},
		{"an append", "APPEND|s:any| ", oom, oom},
		{"a save of an unreadable session", "SET|s:odd|encrypted", "+OK", "+OK"},
		{"a login in place", `SET|s:any|{"u":"bob"}`, "+OK", oom},
		{"a switch of users", `SET|s:ada|{"u":"bob"}`, "+OK", oom},
		{"a new session", `SET|s:new|{}`, oom, oom},
		{"a save of a missing session", `SET|s:new|{}|XX`, oom, oom},
		{"a counter that fits the shape", "SET|s:num|1", oom, oom},
		{"a key outside the shape", "SET|s:other|1", oom, oom},
		{"a logout with a cache's write", "MSET|s:ada|{}|cache|x", oom, oom},
		{"a logout with a new session", "MSET|s:ada|{}|s:new|{}", oom, oom},
		{"a copy", "COPY|s:any|s:ada|REPLACE", oom, oom},
		{"a logout in a script", "EVAL|return redis.call('set',KEYS[1],'{}')|1|s:ada", "+OK", "+OK"},
		{"a script that ignores a refusal", "EVAL|redis.pcall('set','s:new','{}') return redis.pcall('set','c',1)|0", oom, oom},
		{"the lock of a session", "SET|s:ada_LOCK|host:1|NX|PX|20000", "+OK", "+OK"},
		{"a long value as a lock", "SET|s:ada_LOCK|" + long, oom, oom},
		{"the lock of no session", "SET|s:new_LOCK|host:1|NX|PX|20000", oom, oom},
		{"a field of the same length", "HSET|spring:sessions:ada|seen|200", ":0", ":0"},
		{"a new field", "HSET|spring:sessions:ada|cart|" + long, oom, oom},
		{"a member that a companion has", "SADD|spring:expirations|ada", ":0", ":0"},
		{"a companion that grows", "SADD|spring:expirations|" + long, oom, oom},
		{"a companion that shrinks", "SET|s:active-sessions-ada|[1]", "+OK", "+OK"},
		{"the probe of the health check", "SET|s:new|1|NX|XX", oom, oom},
	} {
		for percent, want := range map[int]string{1: test.near, 50: test.far} {
			alone, inTransaction, before := fullStore(LatestVersion, percent), fullStore(LatestVersion, percent), fullStore(Version6, percent)
			got := alone.do(test.line)
			if !strings.HasPrefix(got, want) {
				t.Errorf("%s, %d %% above the limit: got %.60q, want %q", test.what, percent, got, want)
			}
			if old := before.do(test.line); !strings.HasPrefix(old, oom) || want == oom && old != got {
				t.Errorf("%s: got %.60q, and %.60q at version 6", test.what, got, old)
			}
			wantExec := "*1 " + got
			if want == oom {
				wantExec = fullStore(Version6, percent).exec(test.line)
			}
			if got := inTransaction.exec(test.line); got != wantExec {
				t.Errorf("%s in a transaction, %d %% above the limit: got %.80q, want %.80q", test.what, percent, got, wantExec)
			}
			if checked := alone.do("SESSION|CHECK"); checked[0] != ':' {
				t.Errorf("%s: %s", test.what, checked)
			}
		}
	}
}

// A transaction that is refused after its logout has run must not log the user out.
func TestRefusedTransactionKeepsLogin(t *testing.T) {
	m := fullStore(LatestVersion, 1)
	if got := m.exec("SET|s:ada|{};SET|s:new|{}"); !strings.HasPrefix(got, "-EXECABORT") || m.do("SESSION|COUNT|ada|PREFIX|s:") != ":1" {
		t.Errorf("got %q, and the session is %s", got, m.do("GET|s:ada"))
	}
}

// Writes that are each admitted must not add up to the node's memory.
func TestAdmittedWritesAreBounded(t *testing.T) {
	m := fullStore(LatestVersion, 1)
	value := strings.Repeat("x", 100)
	for i := range 2000 {
		m.do(`SET|s:ada|{"u":"` + value[:1+i%50] + string(rune('a'+i/50%26)) + string(rune('a'+i/1300)) + `"}`)
		m.do(`SET|s:ada|{"flash":"` + value + `"}`)
	}
	if over := -m.room(); over > 2*smallGrowth || over < -smallGrowth {
		t.Errorf("memory ends %d bytes beyond the overshoot, want about 0", over)
	}

	m = newVersioned(LatestVersion)
	m.do(`POLICY|SET|s:|USER|@json.u|FENCE|1m|MARK|login;SET|s:a|{"u":"ada","p":""};CONFIG|SET|maxmemory|1`)
	before := m.usedMemory()
	for i := range 100 {
		length, _ := strconv.Atoi(m.do("STRLEN|s:a")[1:])
		m.do(`SET|s:a|{"u":"ada","p":"` + strings.Repeat("x", length-len(`{"u":"ada","p":""}`)) + `"}`) // without its mark
		m.do(fmt.Sprintf(`SET|s:a_LOCK|{"u":%d};DEL|s:a_LOCK`, i))
	}
	for i := range 100 {
		m.do("SET|s:a" + strings.Repeat("_LOCK", i+1) + "|1")
	}
	if grown := m.usedMemory() - before; grown > smallGrowth {
		t.Errorf("marks and locks have added %d bytes", grown)
	}
}
