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

func TestSessionPoliciesNeedVersion3(t *testing.T) {
	for line, want := range map[string]string{"POLICY|SET|s|user|@text": "-ERR unknown policy 'user'", "POLICY|SET|s|idle|": "-ERR unknown policy 'idle'",
		"POLICY|DEL|s|fence": "-ERR unknown policy 'fence'", "POLICY|SET|s|touch|1%|evict|never": "-ERR wrong number"} {
		if got := newVersioned(Version2).do(line); !strings.HasPrefix(got, want) || CheckRequest(requestOf(line), Version2) == nil {
			t.Errorf("%s: got %q, want %q, and a refusal before the log", line, got, want)
		}
	}
}

// The rise to version 4 sorts the keys that version 3 has indexed, and keeps its fences. No revoke has to wait for that.
func TestSessionsOfVersion3(t *testing.T) {
	m := newVersioned(Version3)
	m.do("POLICY|SET|s|user|@json.u|fence|1m|lifetime|1h")
	for i := range 1500 {
		m.do(fmt.Sprintf(`SET|s%d|{"u":%[1]d};SET|s-counter%[1]d|1`, i))
	}
	m.do("DEL|s0")
	m.v = Version4
	if got := m.do("SESSION|REVOKEALL"); got != ":1499" || m.Counts().Sessions.Indexing == 0 {
		t.Errorf("a revoke during the pass gives %s, and %+v", got, m.Counts().Sessions)
	}
	for m.Counts().Sessions.Indexing > 0 {
		m.now += passTick
		m.do(`SET|s0|{"u":0}`)
	}
	if stats := m.PrefixStats()[0]; stats.Keys != 1500 || stats.Foreign != 1500 || m.do("TTL|s-counter1") != ":-1" || m.do("SESSION|CHECK") != ":1500" {
		t.Errorf("got %+v", stats)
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
	if want := (map[Version]int{Version1: 179, Version2: 69, Version3: 12, Version4: 6, Version5: 1, Version6: 1, Version8: 1, Version9: 2}); !maps.Equal(got, want) {
		t.Errorf("rows by version: %v, want %v", got, want)
	}
}

func TestCheckRequest(t *testing.T) {
	for line, first := range map[string]Version{
		"SET|k|IFEQ": Version1, "SET|k|v|ifeq|w": Version2, "XADD|s|*|f|v": Version2, "POLICY|SET|p|touch|1%": Version2,
		"AWAIT|1|BLPOP|q|0": Version2, "ZRANK|z|m|WITHSCORE": Version2,
		"POLICY|SET|p|fence|1m": Version3, "POLICY|SET|p|idle|1m|FENCE|1m,Observe": Version4, "POLICY|SET|p|mark|off": Version4,
		"POLICY|DEL|p|mark": Version4, "SESSION|REVOKE|USER|block": Version3, "SESSION|REVOKE|USER|u|block|1s": Version4,
		"SESSION|UNFENCE|USER|u": Version4,
		"LATER":                  LatestVersion + 1, "OBJECT|LATER|k": LatestVersion + 1,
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
		"mark 5":  Stamp(AppendEntry(nil, 1, 1, []Section{{LowWater: 5}}), LatestVersion),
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

func TestFencedCommandsKeepTheirVersion(t *testing.T) {
	for line, first := range map[string]Version{
		"FENCED||SET|k|v": Version3, "FENCED||SESSION|UNFENCE|USER|u": Version4, "FENCED||POLICY|SET|p|mark|off": Version4,
		"FENCED||LATER": LatestVersion + 1,
	} {
		for v := Version1; v <= LatestVersion; v++ {
			if err := CheckRequest(requestOf(line), v); (err == nil) != (v >= first) {
				t.Errorf("%s at version %d: %v", line, v, err)
			}
		}
	}
	for v, want := range map[Version]string{Version3: "-ERR unknown subcommand 'UNFENCE'", Version4: ":0"} {
		if got := newVersioned(v).do("FENCED||SESSION|UNFENCE|USER|u"); !strings.HasPrefix(got, want) {
			t.Errorf("an entry of version %d: got %q, want %q", v, got, want)
		}
	}
}

func TestErrorsOfVersion4(t *testing.T) {
	const pattern = `-ERR a prefix is not a pattern, so "s:*" would match only keys with that asterisk: use the prefix "s:"`
	const noMemory = "-ERR Insufficient memory, "
	for _, test := range []struct{ lines, v3, v4 string }{
		{"POLICY|SET|s:*|touch|1%", "+OK", pattern},
		{"POLICY|SET|s:*|evict|never", "+OK", pattern},
		{"POLICY|SET|s:*|user|@text", "+OK", pattern},
		{"POLICY|SET|s:*:data|evict|never", "+OK", "-ERR a prefix is not a pattern"},
		{"POLICY|SET|s:*|idle|", "+OK", "+OK"},
		{"POLICY|SET|s|touch|5%,locale", "-ERR the value is not a percentage", "-ERR TOUCH: only ,local may follow the percentage"},
		{"POLICY|SET|s|touch|5,local", "-ERR the value is not a percentage", "-ERR the value is not a percentage"},
		{"POLICY|SET|s|touch|0,5%", "-ERR the value is not a percentage", "-ERR the value is not a percentage"},
		{"SETRANGE|k|9000|a;LCS|k|k", noMemory + "failed allocating", noMemory + "failed allocating"},
		{"SETRANGE|k|12000|a;LCS|k|k", noMemory + "failed allocating", noMemory + "transient memory for LCS exceeds proto-max-bulk-len"},
	} {
		for v, want := range map[Version]string{Version3: test.v3, Version4: test.v4} {
			if got := newVersioned(v).do(test.lines); !strings.HasPrefix(got, want) {
				t.Errorf("%s, version %d: got %q, want %q", test.lines, v, got, want)
			}
		}
	}
}

// A pattern that version 3 has stored as a prefix neither keeps a snapshot from opening nor stands in the way of other policies.
func TestStoredPatternsStay(t *testing.T) {
	m := newVersioned(Version3)
	m.do("POLICY|SET|s:*|touch|1%|idle|1h")
	m.Machine, m.v = restoredFrom(t, m.Machine), Version4
	if got := m.do("POLICY|SET|s:|touch|1%"); got != "+OK" {
		t.Errorf("another policy: got %q", got)
	}
	if got := m.do("POLICY|DEL|s:*"); got != ":2" {
		t.Errorf("deleting them: got %q", got)
	}
}
