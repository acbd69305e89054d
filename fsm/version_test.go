package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
)

// versioned is a machine whose entries are written under one version.
type versioned struct {
	*Machine
	v   Version
	now Millis
}

func newVersioned(v Version) *versioned {
	m := &versioned{New(), v, 1_000_000}
	m.Apply(1, AppendRegistration(nil, m.now, "n1", 1, 0))
	return m
}

func requestOf(line string) Request {
	return Request{Calls: []Call{{Args: bytes.Split([]byte(line), []byte("|"))}}}
}

func entryOf(v Version, at Millis, seq uint64, r Request) []byte {
	section := Section{Incarnation: 1, LowWater: seq - 1, Count: 1, Requests: AppendRequest(nil, seq, r)}
	return Stamp(AppendEntry(nil, at, 1, append(Marks(v), section)), v)
}

// do applies commands, which are separated by semicolons and their words by |. It returns the last reply on one line.
func (m *versioned) do(lines string) (reply string) {
	for line := range strings.SplitSeq(lines, ";") {
		index := m.Index() + 1
		reply = string(m.Apply(index, entryOf(m.v, m.now, index, requestOf(line)))[0].Reply)
	}
	return strings.TrimSpace(strings.ReplaceAll(reply, "\r\n", " "))
}

// Each reply is what the release with that version answers, or the beginning of it.
func TestEntriesKeepTheirRules(t *testing.T) {
	t.Parallel()
	dump := strings.ReplaceAll(strings.Trim(fmt.Sprint(dumpOf(newStream())), "[]"), " ", ",")
	const bitmaps = "EVAL|for i=1,30 do redis.call('setbit','b'..i,8388607,1) end|0;DBSIZE"
	for _, test := range []struct{ name, lines, v1, later string }{
		{"a script that makes 30 MB of bitmaps", bitmaps, ":30", ":0"},
		{"just within the instructions of version 1", "EVAL|redis.call('set','k',1) for i=1,4999900 do end|0;EXISTS|k", ":1", ":1"},
		{"just beyond them", "EVAL|redis.call('set','k',1) for i=1,5000000 do end|0;EXISTS|k", ":0", ":1"},
		{"a script that is undone stays cached", "EVAL|string.rep('x',1e8)|0;SCRIPT|EXISTS|" + scriptHash([]byte("string.rep('x',1e8)")), "*1 :1", "*1 :0"},
		{"an option", "SET|k|acknowledged;SET|k|refused|IFEQ|acknowledged;GET|k", "$12 acknowledged", "$7 refused"},
		{"an option in a script", "ZADD|z|1|a;EVAL|return redis.pcall('zrank','z','a','withscore')|0", "-ERR Wrong number", "*2 :0"},
		{"a command in a script", "EVAL|redis.pcall('xadd','s','1','f','v')|0;EXISTS|s", ":0", ":1"},
		{"a stream's dump", fmt.Sprintf("EVAL|redis.call('restore','s',0,string.char(%s))|0;EXISTS|s", dump), ":0", ":1"},
		{"the version of Redis", "EVAL|return redis.REDIS_VERSION|0", "$5 7.2.4", "$5 7.4.9"},
		{"the order of a union", "SADD|a|2;SADD|b|1;SUNION|a|b|c|d|e", "~2 $1 2 $1 1", "~2 $1 1 $1 2"},
		{"the encoding of a list", "RPUSH|l|a;OBJECT|ENCODING|l", "$9 quicklist", "$8 listpack"},
	} {
		for v, want := range map[Version]string{Version1: test.v1, Version2: test.later} {
			if got := newVersioned(v).do(test.lines); !strings.HasPrefix(got, want) {
				t.Errorf("%s, version %d: got %q, want %q", test.name, v, got, want)
			}
		}
	}
}

func TestSessionPoliciesNeedVersion3(t *testing.T) {
	for line, want := range map[string]string{"POLICY|SET|s|user|@text": "-ERR unknown policy 'user'", "POLICY|SET|s|idle|": "-ERR unknown policy 'idle'",
		"POLICY|DEL|s|fence": "-ERR unknown policy 'fence'", "POLICY|SET|s|touch|1%|evict|never": "-ERR wrong number"} {
		if got := newVersioned(Version2).do(line); !strings.HasPrefix(got, want) || CheckRequest(requestOf(line), Version2) == nil {
			t.Errorf("%s: got %q, want %q, and a refusal before the log", line, got, want)
		}
	}
}

// A new leader may write an entry before it has applied the rise of the version.
func TestVersionNeverFalls(t *testing.T) {
	m := newVersioned(Version3)
	m.do("SET|k|a")
	m.Machine, m.v = restoredFrom(t, m.Machine), Version1
	if got := m.do("SET|k|b|IFEQ|a"); got != "+OK" || m.Version() != Version3 {
		t.Errorf("got %q at version %d", got, m.Version())
	}
}

func TestVersion2LeavesNoTraceInSnapshots(t *testing.T) {
	m := newVersioned(Version2)
	m.do("SET|k|a")
	if file := fileOf(t, m.Machine); m.Version() != Version2 || strings.Contains(file, "holdfast-version") || strings.Contains(file, "set-back") {
		t.Errorf("version %d, snapshot %q", m.Version(), file)
	}
}

// The commands of a released version are final: a new row needs the column Version.
func TestCommandsOfEachVersion(t *testing.T) {
	got := map[Version]int{}
	for _, cmd := range commandTable {
		got[max(cmd.Version, Version1)]++
		for _, sub := range cmd.Subcommands {
			got[max(sub.Version, Version1)]++
		}
	}
	if want := (map[Version]int{Version1: 179, Version2: 69, Version3: 12}); !maps.Equal(got, want) {
		t.Errorf("rows by version: %v, want %v", got, want)
	}
}

func TestCheckRequest(t *testing.T) {
	for line, first := range map[string]Version{
		"SET|k|IFEQ": Version1, "SET|k|v|ifeq|w": Version2, "XADD|s|*|f|v": Version2, "POLICY|SET|p|touch|1%": Version2,
		"AWAIT|1|BLPOP|q|0": Version2, "ZRANK|z|m|WITHSCORE": Version2, "LATER": LatestVersion + 1, "OBJECT|LATER|k": LatestVersion + 1,
	} {
		for v := Version1; v <= LatestVersion; v++ {
			r := requestOf(line)
			if err := CheckRequest(r, v); (err == nil) != (v >= first) {
				t.Errorf("%s at version %d: %v", line, v, err)
			}
			r = Request{Multi: true, Calls: append(requestOf("DEL|k").Calls, r.Calls...)}
			if err := CheckRequest(r, v); v < first && !bytes.HasPrefix(ErrorReply(err), []byte("-EXECABORT")) {
				t.Errorf("%s in a transaction at version %d: %v", line, v, err)
			}
		}
	}
}

func TestEntriesOfLaterRelease(t *testing.T) {
	for name, entry := range map[string][]byte{
		"version": Stamp(AppendCheck(nil, 1), LatestVersion+1),
		"kind":    entryHeader(nil, 99, 1).Buf,
		"mark":    AppendEntry(nil, 1, 1, []Section{{LowWater: 4}}),
		"command": entryOf(Version3, 1, 1, requestOf("LATER|k")),
	} {
		if err := CheckEntry(entry); !errors.Is(err, ErrUnsupported) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := CheckEntry(entryOf(Version2, 1, 1, requestOf("LATER|k"))); err != nil {
		t.Errorf("version 2 answers an unknown command with an error, but: %v", err)
	}
}
