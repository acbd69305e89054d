package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// load loads a library whose function f has the given body, after the given top-level code.
func (m *versioned) load(t testing.TB, top, body string) {
	source := fmt.Sprintf("#!lua name=l\n%s\nredis.register_function('f', function(keys, args) %s end)", top, body)
	if reply := m.in(0, requestOf("FUNCTION|LOAD|REPLACE").with(source)); reply != "$1 l" {
		t.Fatal(reply)
	}
}

// A function that keeps state leaves nothing behind, and neither does its transaction. No pcall hides the refusal.
func TestKeptStateIsUndone(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.load(t, "local n = 0", "redis.call('SET', 'a', 1) pcall(function() n = n + 1 end) redis.call('PUBLISH', 'c', n) return redis.call('SET', 'b', n)")
	if got := m.do("FCALL|f|0"); !strings.HasPrefix(got, "-ERR Function f keeps state") || len(m.Events()) > 0 {
		t.Errorf("got %q and the events %v", got, m.Events())
	}
	if got := m.exec("SET|before|1;FCALL|f|0;SET|after|1"); !strings.HasPrefix(got, "-EXECABORT") {
		t.Errorf("a transaction got %q", got)
	}
	if got := m.do("DBSIZE"); got != ":0" {
		t.Errorf("%s keys are left", got)
	}
}

// The dry runs of a cache change no key, send no message and count as no use of a session, whatever the other functions do.
func TestDryRunsLeaveNoTrace(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s:|USER|@json.u|PROBATION|1h;SET|s:1|{}")
	m.load(t, `local cache = {}
		redis.register_function('g', function() local _ = cache redis.call('GET', 's:1') redis.call('PUBLISH', 'c', 'm') redis.call('FLUSHALL') end)`,
		"cache[args[1]] = true return redis.call('INCR', 'n' .. args[1])")
	if got := m.do("FCALL|f|0|1"); got != ":1" || len(m.Events()) > 0 || len(m.TakeReads()) > 0 {
		t.Errorf("got %q and the events %v", got, m.Events())
	}
	if got := m.do("DBSIZE") + m.do("GET|n1") + m.do("TTL|s:1"); got != ":2$1 1:3600" {
		t.Errorf("got %q", got)
	}
}

// A cache works beside functions that would never end, and the check of it takes bounded work.
func TestStateCheckIsBounded(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.load(t, "local cache\nfor i = 1, 500 do redis.register_function('g' .. i, function() while true do local _ = cache end end) end",
		"cache = cache or 7 return cache")
	if got := m.do("FCALL|f|0"); got != ":7" || m.work > 3*stateCheckWork/2 {
		t.Errorf("got %q after %d instructions", got, m.work)
	}
}

func BenchmarkCachingFunction(b *testing.B) {
	for name, body := range map[string]string{
		"plain": "return redis.call('INCRBY', keys[1], args[1] * 2)",
		"memo":  "memo[args[1]] = memo[args[1]] or args[1] * 2 return redis.call('INCRBY', keys[1], memo[args[1]])",
	} {
		for _, v := range []Version{statelessFunctions - 1, statelessFunctions} {
			b.Run(fmt.Sprint(name, "/version", v), func(b *testing.B) {
				m, call := newVersioned(v), requestOf("FCALL|f|1|n|3")
				m.load(b, "local memo = {}", body)
				for b.Loop() {
					m.in(0, call)
				}
			})
		}
	}
}
