package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm/internal/rdbenc"
)

// do runs a command as an entry would, in a transaction of its own, and returns the reply and the instructions.
func (m *Machine) do(args ...string) (Reply, int) {
	tx := Tx{m: m, now: 1000}
	reply := tx.run(commandCall(args...))
	return reply, tx.work
}

const counterLibrary = "#!lua name=counter\n" + `local step, seen = nil, {}
redis.register_function{function_name='count', description='counts', flags={'allow-oom'}, callback=function(keys)
	step = step or 1
	seen[step] = true
	return redis.call('incrby', keys[1], step + #seen)
end}`

// A node that starts from a snapshot has the same libraries as one that has run every command. Their functions do
// the same, also those that cache something.
func TestFunctionsInSnapshot(t *testing.T) {
	old := New()
	for range 3 {
		if reply, _ := old.do("FUNCTION", "LOAD", "REPLACE", counterLibrary); string(reply) != "$7\r\ncounter\r\n" {
			t.Fatalf("%s", reply)
		}
		old.do("FCALL", "count", "1", "n")
	}
	restored := New()
	if err := restored.Restore(bytes.NewReader(snapshotOf(t, old))); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"FUNCTION LIST WITHCODE", "FUNCTION STATS", "FUNCTION DUMP", "FCALL count 1 n", "FCALL COUNT 1 n", "GET n"} {
		want, work := old.do(strings.Fields(line)...)
		got, again := restored.do(strings.Fields(line)...)
		if string(got) != string(want) || got.IsError() || again != work {
			t.Errorf("%s: got %q with %d instructions, want %q with %d", line, got, again, want, work)
		}
	}
	if !bytes.Equal(snapshotOf(t, old), snapshotOf(t, restored)) {
		t.Error("the snapshots differ")
	}
	if old.Memory() != restored.Memory() || old.Memory().Used < int64(len(counterLibrary)) {
		t.Errorf("%+v and %+v", old.Memory(), restored.Memory())
	}
}

// hostileLibraries are refused, and leave nothing behind.
var hostileLibraries = []struct{ name, source, want string }{
	{"an endless loop", "while true do end", "30000000 instructions"},
	{"a string that doubles", "local s = 'x' while true do s = s .. s end", "bytes of memory"},
	{"a long string", "redis.log(1, ('x'):rep(1e9))", "bytes of memory"},
	{"recursion", "local function f() return 1 + f() end f()", "stack overflow"},
	{"more work than every call may repeat", "for i = 1, 1e6 do end redis.register_function('f', function() end)", "every FCALL would repeat them"},
	{"a long description", "redis.register_function{function_name='f', callback=function() end, description=('x'):rep(5e6)}", "more than 4194304 bytes"},
	{"many long descriptions", "for i = 1, 50 do redis.register_function{function_name='f' .. i, callback=function() end, description=('x'):rep(1e5)} end", "more than 4194304 bytes"},
	{"functions without end", "local i = 0 while true do i = i + 1 redis.register_function('f' .. i, function() end) end", "exceeded the limit"},
	{"a long name", "redis.register_function(('x'):rep(5e6), function() end)", "more than 4194304 bytes"},
	{"a source that nests", strings.Repeat("do ", 3e5), "too many syntax levels"},
	{"a source that is too long", strings.Repeat("-- ", 4e5), "longer than"},
}

func TestHostileLibraries(t *testing.T) {
	for _, test := range hostileLibraries {
		t.Run(test.name, func(t *testing.T) {
			m := New()
			m.do("FUNCTION", "LOAD", counterLibrary)
			before := snapshotOf(t, m)
			source := "#!lua name=hostile\n" + test.source
			reply, work := m.do("FUNCTION", "LOAD", source)
			if !reply.IsError() || !strings.Contains(string(reply), test.want) {
				t.Errorf("got %.300q, want %q", reply, test.want)
			}
			if !bytes.Equal(snapshotOf(t, m), before) {
				t.Error("it has changed something")
			}
			if work > 5e6 {
				return // TestManyLibraries restores such
			}
			var dump bytes.Buffer
			w := &rdbenc.Writer{To: &dump}
			writeFunctions(w, &functions{libraries: []*library{{source: source}}})
			w.FinishDump(rdbenc.Version)
			file := append([]byte("REDIS0010"), dump.Bytes()[:dump.Len()-dumpFooter]...)
			if reply, _ := m.do("FUNCTION", "RESTORE", dump.String()); !reply.IsError() || !strings.Contains(string(reply), test.want) {
				t.Errorf("restored: got %.300q, want %q", reply, test.want)
			}
			// Nor does it hold a node that starts with it.
			if err := New().Restore(bytes.NewReader(append(append(file, rdbenc.OpEOF), make([]byte, 8)...))); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("in a file: %.300v, want %q", err, test.want)
			}
		})
	}
}

// All libraries of a FUNCTION RESTORE share the limit of a script. So do those of a file.
func TestManyLibraries(t *testing.T) {
	var libraries []*library
	for i := range 60 {
		libraries = append(libraries, &library{source: fmt.Sprintf("#!lua name=l%d\nfor i = 1, 2.5e5 do end redis.register_function('f%d', function() end)", i, i)})
	}
	var dump bytes.Buffer
	w := &rdbenc.Writer{To: &dump}
	writeFunctions(w, &functions{libraries: libraries})
	w.FinishDump(rdbenc.Version)
	m := New()
	if reply, work := m.do("FUNCTION", "RESTORE", dump.String()); !strings.Contains(string(reply), "exceeded the limit") || work > 31e6 {
		t.Errorf("%d instructions: %.200q", work, reply)
	}
	if len(m.functions.Load().all) > 0 {
		t.Error("some were restored")
	}
	file := append([]byte("REDIS0010"), dump.Bytes()[:dump.Len()-dumpFooter]...)
	if err := m.Restore(bytes.NewReader(append(append(file, rdbenc.OpEOF), make([]byte, 8)...))); err == nil || !strings.Contains(err.Error(), "exceeded the limit") {
		t.Errorf("from a file: %v", err)
	}
}

// A function that exceeds a limit is undone, like a script.
func TestFunctionLimits(t *testing.T) {
	for _, body := range []string{"while true do end", "local s = 'x' while true do s = s .. s end", "while true do redis.call('incr', 'n') end", "redis.call('flushall') while true do pcall(function() while true do end end) end"} {
		m := New()
		m.do("SET", "k", "v")
		m.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() redis.call('set', 'k', 'w') "+body+" end)")
		before := snapshotOf(t, m)
		if reply, _ := m.do("FCALL", "f", "0"); !strings.HasPrefix(string(reply), "-ERR Script exceeded the limit of ") || !strings.HasSuffix(string(reply), " and was undone script: f\r\n") {
			t.Errorf("%s: %.300q", body, reply)
		}
		if !bytes.Equal(snapshotOf(t, m), before) {
			t.Errorf("%s: it was not undone", body)
		}
	}
}

// Libraries count towards maxmemory. When memory is full, only functions run that say that they may.
func TestFunctionsInFullMemory(t *testing.T) {
	m := newTimedMachine()
	write := func(args ...string) string { return m.apply(commandCall(args...)) }
	write("FUNCTION", "LOAD", counterLibrary)
	write("FUNCTION", "LOAD", "#!lua name=l\n"+`
redis.register_function('set', function() return redis.call('set', 'k', 'v') end)
redis.register_function{function_name='get', callback=function() return redis.call('get', 'k') end, flags={'no-writes'}}`)
	m.config(MaxMemorySetting, "500000")
	if reply := write("FUNCTION", "LOAD", "#!lua name=large\nredis.register_function('f', function() end) --"+strings.Repeat("x", 900_000)); reply != "-"+errOOM.Error()+"\r\n" {
		t.Errorf("a library that is larger than the memory: %q", reply)
	}
	m.config(MaxMemorySetting, "100")
	for _, test := range []struct{ line, want string }{
		{"FCALL count 1 n", ":2\r\n"}, {"FCALL get 0", "$-1\r\n"}, {"FCALL set 0", "-" + errOOM.Error() + "\r\n"},
		{"FUNCTION LOAD x", "-" + errOOM.Error() + "\r\n"}, {"FUNCTION DELETE l", "+OK\r\n"}, {"FUNCTION FLUSH", "+OK\r\n"},
	} {
		if reply := write(strings.Fields(test.line)...); reply != test.want {
			t.Errorf("%s: got %q, want %q", test.line, reply, test.want)
		}
	}
	if used := m.Memory().Used; used > 500 {
		t.Errorf("%d bytes in use without libraries", used)
	}
}
