package fsm

import (
	"strings"
	"testing"
)

// step applies a step of the staged transaction 7, with lines as in do.
func (m *versioned) step(parts uint64, lines string, change ...func(*Request)) string {
	request := Request{Multi: true, Stage: Stage{7, parts}}
	for line := range strings.SplitSeq(lines, ";") {
		if line != "" {
			request.Calls = append(request.Calls, requestOf(line).Calls...)
		}
	}
	for _, f := range change {
		f(&request)
	}
	index := m.Index() + 1
	reply := m.Apply(index, entryOf(m.v, m.now, index, request))[0].Reply
	return strings.TrimSpace(strings.ReplaceAll(string(reply), "\r\n", " "))
}

func newStaging() *versioned {
	m := newVersioned(Version3)
	m.do("CONFIG|SET|maxmemory|1000000")
	return m
}

func TestStagedTransactionRunsOnce(t *testing.T) {
	m := newStaging()
	for i, lines := range []string{"INCR|n;SET|k|v", "INCR|k;INCR|n"} {
		if got := m.step(uint64(i), lines); got != "+OK" || m.do("DBSIZE") != ":0" {
			t.Fatalf("part %d: got %q, and %s keys", i, got, m.do("DBSIZE"))
		}
		m.Machine = restoredFrom(t, m.Machine)
	}
	last := entryOf(m.v, m.now, m.Index()+1, Request{Multi: true, Stage: Stage{7, 2}})
	for range 2 {
		const want = "*4\r\n:1\r\n+OK\r\n-ERR value is not an integer or out of range\r\n:2\r\n"
		if got := string(m.Apply(m.Index()+1, last)[0].Reply); got != want || len(m.staged) > 0 {
			t.Errorf("got %q, and %d parts are left", got, len(m.staged))
		}
	}
}

// Whatever happens between the steps, either all commands run or none, and no part stays.
func TestStagedTransactionFails(t *testing.T) {
	for name, test := range map[string]struct {
		run  func(m *versioned) string
		want string
	}{
		"a part is missing":     {func(m *versioned) string { return m.step(2, "") }, "-EXECABORT"},
		"a part comes too late": {func(m *versioned) string { m.step(2, "INCR|n"); return m.step(1, "") }, "-EXECABORT"},
		"it was discarded":      {func(m *versioned) string { m.step(0, ""); return m.step(1, "") }, "-EXECABORT"},
		"the first part has expired": {func(m *versioned) string {
			m.now += stagedLifetime
			m.step(1, "INCR|n")
			m.now++
			return m.step(2, "")
		}, "took too long"},
		"its node has restarted": {func(m *versioned) string {
			m.Apply(m.Index()+1, AppendRegistration(nil, m.now, "n1", 2, 1))
			return m.step(1, "")
		}, "-UNCERTAIN"},
		"a watched key has changed": {func(m *versioned) string {
			m.do("WATCH|1|w;SET|w|1")
			return m.step(1, "", func(r *Request) { r.Watch = 1 })
		}, "*-1"},
		"short replies add up": {func(m *versioned) string {
			m.do("CONFIG|SET|maxmemory|4000000;SETRANGE|k|999|x")
			m.step(1, strings.Repeat("GET|k;", 1200))
			return m.step(2, "")
		}, "ask for less at a time"},
		"it has too many commands": {func(m *versioned) string {
			m.do("CONFIG|SET|write-max-instructions|100000")
			m.step(1, strings.Repeat("GET|k;", 250))
			return m.step(2, "")
		}, "(write-max-instructions)"},
		"a limit strikes":    {func(m *versioned) string { m.step(1, "SETRANGE|big|9000000|x"); return m.step(2, "") }, "-EXECABORT"},
		"memory is full":     {func(m *versioned) string { m.do("CONFIG|SET|maxmemory|1;SET|w|1"); return m.step(1, "") }, "OOM"},
		"it exceeds a bound": {func(m *versioned) string { return m.step(1, "SET|k|"+strings.Repeat("x", 200_000)) }, "(maxmemory)"},
	} {
		m := newStaging()
		m.do("SET|other|1")
		m.step(0, "INCR|n")
		if got := test.run(m); !strings.Contains(got, test.want) || len(m.staged) > 0 || (&Tx{m: m.Machine}).exists([]byte("n")) {
			t.Errorf("%s: got %q, want %q and no effect; %d parts are left", name, got, test.want, len(m.staged))
		}
	}
}

// A node names the user only in the steps that have scripts, and the last step has no commands.
func TestStagedScriptsKeepTheirUser(t *testing.T) {
	m := newStaging()
	m.do("ACL|SETUSER|app|on|+@all|~app:*")
	m.step(0, "SET|app:k|1")
	m.step(1, "EVAL|return redis.call('set','other',1)|0", func(r *Request) { r.User = "app" })
	if got := m.step(2, ""); !strings.HasPrefix(got, "*2 +OK -") || m.do("EXISTS|other") != ":0" {
		t.Errorf("got %q", got)
	}
}

func TestStagingNeedsVersion3(t *testing.T) {
	for v, want := range map[Version]int64{Version2: 0, Version3: 250_000} {
		m := newVersioned(v)
		m.do("CONFIG|SET|maxmemory|1000000")
		if err := CheckRequest(Request{Multi: true, Stage: Stage{Number: 1}}, v); m.MaxStaged() != want || (err == nil) != (want > 0) {
			t.Errorf("version %d: %d bytes, %v", v, m.MaxStaged(), err)
		}
	}
}

// From version 4 on, a user that has staged all it may leaves room for another, also after a snapshot.
func TestStagedMemoryIsShared(t *testing.T) {
	part := "SET|k|" + strings.Repeat("x", 80_000)
	for v, want := range map[Version][2]int{Version3: {3, 0}, Version4: {3, 1}} {
		m := newVersioned(v)
		m.do("CONFIG|SET|maxmemory|1000000")
		var got [2]int
		for i, user := range []string{"greedy", "other"} {
			for number := range uint64(5) {
				if m.step(0, part, func(r *Request) { r.User, r.Stage.Number = user, 10*uint64(i+1)+number }) == "+OK" {
					got[i]++
				}
				m.Machine = restoredFrom(t, m.Machine)
			}
		}
		if got != want {
			t.Errorf("version %d: the users have staged %v parts, want %v", v, got, want)
		}
	}
}
