package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
)

// A script that exceeds a limit stops at the same instruction on every node, and its changes
// are undone.
func TestScriptLimits(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	for _, test := range []struct{ name, script, want string }{
		{"an endless loop", "redis.call('set','k','changed') redis.call('del','gone') redis.call('rpush','l','x') redis.call('flushdb') redis.call('set','new',1) while true do end", "instructions"},
		{"an endless loop that catches errors", "redis.call('append','k','x') while true do pcall(function() while true do end end) end", "instructions"},
		{"a string that doubles", "redis.call('expire','k',100) local s = 'x' while true do s = s .. s end", "memory"},
		{"string.rep", "redis.call('del','l') return string.rep('x', 1e9)", "memory"},
		{"tables of strings", "redis.call('lset','l',0,'y') local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 1000) .. i end", "memory"},
		{"table.concat", "local t = {} for i = 1, 100 do t[i] = string.rep('x', 1e5) end for i = 1, 100 do table.concat(t) end", "memory"},
		{"string.format", "local t = {} for i = 1, 1e9 do t[i] = string.format('%99d', i) end", "was undone"},
		{"gsub", "return string.gsub(string.rep('a', 1e5), 'a', string.rep('b', 1e5))", "memory"},
		{"a pattern", "return string.find(string.rep('a', 1e5), '.-.-.-b')", "instructions"},
		{"recursion", "local function f() return 1 + f() end return f()", "stack overflow"},
		{"redis.call", "while true do redis.call('set', 'k', 'v') redis.call('incr', 'n') end", "instructions"},
		{"more results than fit", "redis.call('del','l') return unpack({}, 1, 1e7)", "too many results to unpack"},
		{"a string of bytes", "redis.call('del','l') return ('x'):rep(5e7):byte(1, -1)", "string slice too long"},
		{"a pattern of captures", "return string.find('a', ('('):rep(4e6))", "too many captures"},
		{"a source that nests", "return " + strings.Repeat("not ", 4e6) + "1", "longer than"},
		{"a source of loadstring", "return assert(loadstring('return ' .. ('- '):rep(2e5) .. '1'))", "too many syntax levels"},
		{"one long status again and again", "redis.call('del','l') local t, s = {}, {ok=('x'):rep(1e6)} for i = 1, 200 do t[i] = s end return t", "memory"},
		{"a long error", "redis.call('del','l') error(('x'):rep(3e7))", "memory"},
		{"json", "local s = string.rep('[', 1e6) return cjson.decode(s)", "nested"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var snapshots [2]string
			for i := range snapshots {
				m := conversation.NewMachine()
				for _, line := range []string{"SET k v PX 5000", "SET gone x", "RPUSH l a b", "HSET h f v", "SADD s 1 2", "CONFIG SET script-max-instructions 20000000"} {
					m.Run(0, strings.Fields(line))
				}
				before := written(t, m.Snapshot())
				reply := string(m.Run(0, []string{"EVAL", test.script, "0"}))
				if !strings.HasPrefix(reply, "-ERR") || !strings.Contains(reply, test.want) {
					t.Errorf("got %.300q, want %q", reply, test.want)
				}
				if strings.Contains(reply, "undone") {
					if !sameKeys(t, before, written(t, m.Snapshot())) {
						t.Error("it was not undone")
					}
				}
				for _, line := range []string{"GET k", "LRANGE l 0 -1", "GET gone", "DBSIZE"} {
					m.Run(0, strings.Fields(line))
				}
				if reply := string(m.Run(0, []string{"EVAL", "return 'goes on'", "0"})); reply != "$7\r\ngoes on\r\n" {
					t.Errorf("after that: %q", reply)
				}
				snapshots[i] = string(written(t, m.Snapshot()))
			}
			if snapshots[0] != snapshots[1] {
				t.Error("two machines differ")
			}
		})
	}
}

// Long scripts do not fit into the cache of compiled ones together. A transaction that calls them in turn is charged for
// compiling them each time.
func TestScriptsBeyondCache(t *testing.T) {
	m := conversation.NewMachine()
	long := strings.Repeat("x", 900_000)
	var request fsm.Request
	request.Multi = true
	for i := range 2 {
		source := fmt.Sprintf("return %d --%s", i, long)
		library := fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%d', function() return 1 end) --%s", i, i, long)
		hash := string(m.Run(0, []string{"SCRIPT", "LOAD", source}))[5:45]
		m.Run(0, []string{"FUNCTION", "LOAD", library})
		for range 10 {
			request.Calls = append(request.Calls, fsm.Call{Args: [][]byte{[]byte("EVALSHA"), []byte(hash), []byte("0")}}, fsm.Call{Args: [][]byte{[]byte("FCALL"), fmt.Append(nil, "f", i), []byte("0")}})
		}
	}
	if reply := string(m.Write(request)); !strings.Contains(reply, "exceeded the limit") {
		t.Errorf("%.2000q", reply)
	}
	request.Calls = slices.Repeat(request.Calls[:1], 100)
	if reply := m.Write(request); reply.IsError() {
		t.Errorf("one script again and again: %.2000q", reply)
	}
}

// sameKeys compares the keyspaces of two snapshots.
func sameKeys(t *testing.T, a, b []byte) bool {
	t.Helper()
	var digests [2]string
	for i, snapshot := range [][]byte{a, b} {
		m := fsm.New()
		if err := m.Restore(bytes.NewReader(snapshot)); err != nil {
			t.Fatal(err)
		}
		digests[i] = digest(m)
	}
	return digests[0] == digests[1]
}
