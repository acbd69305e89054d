package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm/internal/rdbenc"
)

// exec applies a transaction, with lines as in do.
func (m *versioned) exec(lines string) string {
	request := Request{Multi: true}
	for line := range strings.SplitSeq(lines, ";") {
		request.Calls = append(request.Calls, requestOf(line).Calls...)
	}
	index := m.Index() + 1
	reply := m.Apply(index, entryOf(m.v, m.now, index, request))[0].Reply
	return strings.TrimSpace(strings.ReplaceAll(string(reply), "\r\n", " "))
}

// Whichever limit strikes, the transaction leaves the same state as one that has done nothing, and nobody hears of it.
func TestLimitUndoesTransaction(t *testing.T) {
	t.Parallel()
	for _, v := range []Version{atomicTransactions, typedLimits} {
		t.Run(fmt.Sprint(v), func(t *testing.T) { testLimitUndoesTransaction(t, v) })
	}
}

func testLimitUndoesTransaction(t *testing.T, v Version) {
	const effects = "SET|watched|1;RPUSH|awaited|x;APPEND|big|x;DEL|gone;EVAL|redis.call('publish','news','x')|0;SWAPDB|1|2;SCRIPT|LOAD|return 7;"
	const repeats = 80_000 // of 264 bytes each
	body := binary.BigEndian.AppendUint32([]byte("\x00\xc3\x80"), 2+3*repeats)
	body = binary.BigEndian.AppendUint32(append(body, 0x80), 1+264*repeats)
	var packed bytes.Buffer
	(&rdbenc.Writer{To: &packed, Buf: append(body, "\x00x"+strings.Repeat("\xe0\xff\x00", repeats)...)}).FinishDump(rdbenc.Version)
	for _, test := range []struct{ name, lines, want string }{
		{"instructions of a script", "EVAL|while true do end|0", "1000000 instructions (script-max-instructions)"},
		{"instructions of all scripts", strings.Repeat("EVAL|for i=1,1e5 do end|0;", 5) + "GET|k", "(script-max-instructions)"},
		{"memory of a script", "EVAL|return ('x'):rep(3e6)|0", "2000000 bytes of memory (script-max-memory)"},
		{"work", strings.Repeat("BITCOUNT|big;", 40) + "GET|k", "(write-max-instructions)"},
		{"one reply", "MGET" + strings.Repeat("|big", 20), "ask for less at a time (maxmemory)"},
		{"all replies", "GET|big;GET|big;GET|big", "ask for less at a time (maxmemory)"},
		{"a reply that a script catches", "EVAL|redis.pcall('mget'" + strings.Repeat(",'big'", 20) + ")|0", "ask for less at a time (maxmemory)"},
		{"one large value", "SETRANGE|new|20000000|x", "OOM"},
		{"one large value that a script catches", "EVAL|redis.pcall('setrange','new',2e7,'x')|0", "OOM"},
		{"values that grow in place", strings.Repeat("RPUSH|l|"+strings.Repeat("x", 1<<20)+";", 10) + "GET|k", "OOM"},
		{"scripts behind a full memory", strings.Repeat("RPUSH|l|"+strings.Repeat("x", 1<<20)+";", 8) + "EVAL|redis.call('incr','n')|0", "OOM"},
		{"values that are deleted again", strings.Repeat("SETRANGE|new|5000000|x;DEL|new;", 10) + "GET|k", "until it ends (maxmemory)"},
		{"repeated members", "SADD|s|m;SRANDMEMBER|s|-20000000", "ask for less at a time"},
		{"a payload that unpacks", "RESTORE|new|0|" + packed.String(), "OOM"},
		{"a long library", "FUNCTION|LOAD|#!lua name=l\n--" + strings.Repeat("x", 1<<20), "ERR"},
		{"a sorted copy", "RPUSH|l|g;SORT|l|BY|nosort" + strings.Repeat("|GET|bi*", 9) + "|STORE|new", "OOM"},
		{"a long script", "EVAL|--" + strings.Repeat("x", 1<<20) + "|0", "longer than"},
	} {
		var states [2]string
		for i, lines := range []string{"GET|k", effects + test.lines} {
			m := newVersioned(v)
			m.TrackChanges(true)
			m.do("CONFIG|SET|maxmemory|8000000|notify-keyspace-events|KEA|script-max-instructions|1000000|script-max-memory|2000000|write-max-instructions|8000000")
			m.do("SETRANGE|big|999999|x;SET|gone|1;RPUSH|l|x;WATCH|1|watched;AWAIT|2|BLPOP|awaited|0")
			if reply := m.exec(lines); i == 1 && (!strings.HasPrefix(reply, "-EXECABORT") || !strings.Contains(reply, test.want)) {
				t.Errorf("%s: got %.300q, want EXECABORT with %q", test.name, reply, test.want)
			}
			if len(m.Events())+len(m.Served())+len(m.changes) > 0 || m.allChanged {
				t.Errorf("%s: events %v, served %v, changes %v, %v", test.name, m.Events(), m.Served(), m.changes, m.allChanged)
			}
			m.do("DBSIZE") // replaces the reply that is kept
			states[i] = fmt.Sprint(m.Memory().Used, fileOf(t, m.Machine))
		}
		if states[0] != states[1] {
			t.Errorf("%s: the transaction has changed the state", test.name)
		}
	}
}

// The errors that Redis has too stay the replies of their commands, and version 2 keeps what came before a limit.
func TestTransactionGoesOn(t *testing.T) {
	t.Parallel()
	m := newVersioned(Version3)
	if got := m.exec("SET|k|v;INCR|k;EVAL|redis.call('set','s',1) error('x')|0;EXISTS|k|s"); !strings.HasPrefix(got, "*4 +OK -ERR value") || !strings.HasSuffix(got, ":2") {
		t.Errorf("got %q", got)
	}
	m.do("CONFIG|SET|maxmemory|1")
	if got := m.exec("DEL|k;EVAL|redis.call('set','k',1)|0"); !strings.HasPrefix(got, "*2 :1 -OOM") {
		t.Errorf("at maxmemory: got %q", got)
	}
	m = newVersioned(Version2)
	m.do("CONFIG|SET|script-limits|1|node-memory|4000000000")
	const want = "*3 :1 -ERR Script exceeded the limit of 50331648 bytes of memory and was undone script: "
	if got := m.exec("INCR|n;EVAL|string.rep('x',6e7)|0;INCR|n"); !strings.HasPrefix(got, want) || !strings.HasSuffix(got, ":2") {
		t.Errorf("version 2: got %q", got)
	}
}

// What Redis runs in a fraction of a second passes, and exceeds the limits of version 2.
func TestDefaultLimitsAdmitBulkWork(t *testing.T) {
	t.Parallel()
	const increments = "for i=1,10 do redis.call('incr','n') end"
	m := newVersioned(Version3)
	m.do("CONFIG|SET|script-limits|1|node-memory|500000000;SCRIPT|LOAD|" + increments)
	if got := m.exec(strings.Repeat("EVALSHA|"+scriptHash([]byte(increments))+"|0;", 12_000) + "GET|n"); !strings.HasSuffix(got, " 120000") {
		t.Errorf("many scripts: got %.300q", got)
	}
	m.do("EVAL|for i=1,20000 do redis.call('zadd','due',1,i..('x'):rep(1000)) end|0")
	got := m.do(`EVAL|local all=redis.call('zrange','due',0,-1) redis.call('del','due')
		for i=1,#all,100 do redis.call('rpush','ready',unpack(all,i,i+99)) end return all|0`)
	if !strings.HasPrefix(got, "*20000 ") || m.do("LLEN|ready") != ":20000" {
		t.Errorf("a backlog: got %.300q", got)
	}
	m.do("CONFIG|SET|node-memory|100000000;SETRANGE|large|60000000|x")
	if got := m.exec("RENAME|large|renamed"); got != "*1 +OK" {
		t.Errorf("a large value is renamed: got %q", got)
	}
}

// No setting gives a script more memory than the smallest node has for it, also after a restart.
func TestScriptMemoryFollowsMaxMemory(t *testing.T) {
	for settings, want := range map[string]string{
		"script-max-memory|2000000000":              "50331648 bytes of memory (script-max-memory, capped by maxmemory)",
		"node-memory|400000000":                     "200000000 bytes of memory (script-max-memory, capped by maxmemory)",
		"node-memory|400000000|maxmemory|300000000": "150000000 bytes",
		"node-memory|400000000|maxmemory|99000000000|script-max-memory|999999999999": "200000000 bytes",
		"node-memory|4000000000": "805306368 bytes of memory (script-max-memory)",
	} {
		m := newVersioned(Version3)
		m.do("CONFIG|SET|script-limits|1|" + settings)
		m.Machine = restoredFrom(t, m.Machine)
		if got := m.do("EVAL|string.rep('x',1e9)|0"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", settings, got, want)
		}
	}
}

// A reply that fits into a script's memory may still be too long to be copied to the client.
func TestReplyOfScript(t *testing.T) {
	m := newVersioned(Version3)
	m.do("CONFIG|SET|script-limits|1|node-memory|240000000")
	if got := m.do("EVAL|redis.call('set','k',1) local s=('x'):rep(31e6) return {1,s}|0"); !strings.HasPrefix(got, "*2 ") {
		t.Errorf("half the limit: got %.200q", got)
	}
	got := m.do("EVAL|redis.call('set','k',2) local s,t=('x'):rep(1e6),{} for i=1,61 do t[i]=s end return t|0")
	if !strings.HasSuffix(got, "(maxmemory)") || m.do("GET|k") != "$1 1" {
		t.Errorf("got %.200q", got)
	}
}

// A script is charged for what its commands keep, and not for the copies that it has made to read.
func TestScriptMemoryOfCalls(t *testing.T) {
	m := newVersioned(Version3)
	m.do("CONFIG|SET|script-max-memory|12000000;SETRANGE|big|999999|x")
	for script, fits := range map[string]bool{
		"for i=1,9 do redis.call('get','big') end":                                                 true,
		"local s=('x'):rep(1e6) for i=1,20 do redis.call('exists',s) end":                          true,
		"local s=('x'):rep(1e6) for i=1,20 do redis.call('rpush','l',s) redis.call('del','l') end": false,
	} {
		if got := m.do("EVAL|" + script + "|0"); strings.HasPrefix(got, "-") == fits {
			t.Errorf("%s: got %q", script, got)
		}
	}
}

// A transaction's replies have room whatever other clients have got in the same entry.
func TestTransactionBehindLongReplies(t *testing.T) {
	m := newVersioned(Version3)
	m.do("CONFIG|SET|maxmemory|8000000;SETRANGE|big|599999|x")
	get := Request{Multi: true, Calls: requestOf("GET|big").Calls}
	section := Section{Incarnation: 1, Count: 3, Requests: AppendRequest(AppendRequest(AppendRequest(nil, 10, get), 11, get), 12, get)}
	results := m.Apply(m.Index()+1, Stamp(AppendEntry(nil, m.now, 1, []Section{section}), Version3))
	if !bytes.HasPrefix(results[1].Reply, []byte("*1\r\n$600000")) || !IsPutOff(results[2].Reply) {
		t.Errorf("got %.100q and %.100q", results[1].Reply, results[2].Reply)
	}
}
