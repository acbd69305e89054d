package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

const manySessions = maxAtomicSessions + 500

// logIn stores sessions of a user under the keys prefix1 to prefixN of a database.
func (m *versioned) logIn(db int, prefix string, n int, user string) {
	const perScript = 10_000
	for first := 1; first <= n; first += perScript {
		m.do(fmt.Sprintf("EVAL|redis.call('select',%d) for i=%d,%d do redis.call('set','%s'..i,'%s') end|0", db, first, min(n, first+perScript-1), prefix, user))
	}
}

// reapEntry applies a reap entry.
func (m *versioned) reapEntry() { m.Apply(m.Index()+1, Stamp(AppendEntry(nil, m.now, 1, nil), m.v)) }

// reapAll applies reap entries as a leader does, and returns their number.
func (m *versioned) reapAll() (entries int) {
	for m.reapEntry(); m.HasBacklog(); entries++ {
		m.reapEntry()
	}
	return entries + 1
}

// doAs is do for one command of an ACL user.
func (m *versioned) doAs(user, line string) string {
	request, index := requestOf(line), m.Index()+1
	request.User = user
	return strings.TrimSpace(string(m.Apply(index, entryOf(m.v, m.now, index, request))[0].Reply))
}

// resultOf returns what the client of a job gets, or "" while the job is running.
func (m *versioned) resultOf(id uint64) string {
	reply, err := m.jobs.replyOf(id, nil)
	if err != nil {
		return err.Error()
	}
	_, final := PollJob(requestOf("SESSION|REVOKE").Calls[0].Args, reply)
	return strings.TrimSpace(string(final))
}

func (m *versioned) restored(t *testing.T) *versioned {
	return &versioned{restoredFrom(t, m.Machine), m.v, m.now}
}

func withHeavyUser(policies ...string) *versioned { return withHeavyUserAt(LatestVersion, policies...) }

func withHeavyUserAt(v Version, policies ...string) *versioned {
	m := newVersioned(v)
	m.now = 1_700_000_000_000
	for _, prefix := range []string{"a", "b"} {
		m.do(strings.Join(append([]string{"POLICY|SET", prefix, "user|@text|fence|1m"}, policies...), "|"))
	}
	m.logIn(0, "a", manySessions, "ann")
	m.logIn(0, "b", 1500, "ann")
	m.logIn(3, "a", 1500, "ann")
	m.logIn(0, "a-bob", 50, "bob")
	m.now += 10
	return m
}

func TestRevokeStaysAtomic(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	for line, want := range map[string]string{
		"SESSION|REVOKE|JOB|0|USER|bob":                                           ":50",
		"SESSION|REVOKE|JOB|0|JOB|0|USER|ann":                                     "-ERR syntax",
		"SESSION|REVOKE|JOB|0|USER|ann|PREFIX|c":                                  "-ERR no session policy has",
		"SESSION|REVOKE|HANDLE|0123456789abcdef|JOB|7":                            "-ERR syntax",
		"SESSION|REVOKE|JOB|7":                                                    "-ERR the result of the job",
		"EVAL|return redis.call('session','revoke','job',0)|0":                    "-ERR syntax",
		"EVAL|return redis.call('session','revoke',unpack(ARGV))|0|USER|ann|DB|3": ":1500",
		"SESSION|REVOKE|USER|ann|PREFIX|b":                                        ":1500",
	} {
		if got := m.do(line); !strings.HasPrefix(got, want) || m.HasBacklog() {
			t.Errorf("%s: got %q, want %q and no job", line, got, want)
		}
	}
	if got := m.exec("SESSION|REVOKE|USER|ann;DBSIZE"); got != fmt.Sprintf("*2 :%d :0", manySessions) {
		t.Errorf("a transaction: got %q", got)
	}
}

func TestLargeRevokePermissions(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	m.do("ACL|SETUSER|app|on|~a*|%R~b*|+@all")
	before := m.sessionCounts().Sessions
	m.doAs("app", "SESSION|REVOKE|JOB|0|USER|ann")
	m.doAs("app", "SESSION|REVOKE|JOB|0|USER|ann|DB|3")
	m.do("ACL|DELUSER|app")
	m = m.restored(t)
	m.reapAll()
	refused, allowed := m.resultOf(1), m.resultOf(2)
	if ended := before - m.sessionCounts().Sessions; !strings.HasPrefix(refused, "-NOPERM") || allowed != ":1500" || ended != 1500 {
		t.Errorf("got %q and %q, and %d sessions were ended", refused, allowed, ended)
	}
	if m.logIn(3, "a", 1500, "ann"); m.sessionCounts().Dropped != 1500 {
		t.Errorf("%d of 1500 late writes were dropped", m.sessionCounts().Dropped)
	}
}

func TestJobsTakeTurns(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	m.logIn(0, "a-eve", 3*manySessions, "eve")
	m.do("SESSION|REVOKE|JOB|0|USER|eve;SESSION|REVOKE|JOB|0|USER|ann|BLOCK|1s;SESSION|REVOKE|JOB|0|USER|ann")
	for m.resultOf(3) == "" {
		m.now += 200
		m.reapEntry()
	}
	if got := []string{m.resultOf(1), m.resultOf(2), m.resultOf(3)}; !slices.Equal(got, []string{"", fmt.Sprint(":", manySessions+3000), ":0"}) {
		t.Errorf("got %q", got)
	}
	if got := m.do("SET|a-new|ann;EXISTS|a-new"); got != ":0" {
		t.Error("the block has not outlasted the revoke")
	}
	m.do("POLICY|DEL|a;POLICY|DEL|b")
	m.reapAll()
	if got, left := m.resultOf(1), m.do("DBSIZE"); got != fmt.Sprint(":", 3*manySessions) || left != ":50" {
		t.Errorf("without a policy: got %q, and %s keys are left", got, left)
	}
}

func TestJobsAreBounded(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	for range maxJobs {
		m.do("SESSION|REVOKEALL|JOB|0")
	}
	if got := m.do("SESSION|REVOKE|JOB|0|USER|ann|BLOCK|1m"); !strings.HasPrefix(got, "-TRYAGAIN") || m.sessions.blocks.Len() > 0 {
		t.Errorf("got %q, and %d blocks", got, m.sessions.blocks.Len())
	}
	m.reapAll()
	m.logIn(0, "a-again", manySessions, "ann")
	m.do("SESSION|REVOKEALL|JOB|0")
	m.reapAll()
	if len(m.jobs.results) != maxJobs || m.resultOf(maxJobs+1) != fmt.Sprint(":", manySessions) {
		t.Errorf("%d replies are retained, and the last is %q", len(m.jobs.results), m.resultOf(maxJobs+1))
	}
}

// A flush in the middle of a revoke does not let its recovery bring the user's sessions back.
func TestUndoFinishesRevoke(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	m.do("SESSION|REVOKE|JOB|0|USER|ann")
	m.reapEntry()
	undo := m.BeginUndo(Removal{})
	m.do("FLUSHALL")
	m.reapAll()
	recovered := 0
	for key := range undo.All() {
		if !undo.Superseded(int(key.DB), []byte(key.Key)) {
			recovered++
		}
	}
	if recovered != 50 {
		t.Errorf("%d sessions are recovered, want the 50 of the other user", recovered)
	}
}

// The policy CAP ends the same sessions in steps as it does at once under the previous cluster version.
func TestLargeCap(t *testing.T) {
	t.Parallel()
	for _, limit := range need.Cases(1, "3", "2000") {
		var digests []string
		for _, v := range []Version{VersionSessionJobs - 1, VersionSessionJobs} {
			m := newVersioned(v)
			m.do("POLICY|SET|a|user|@text|cap|" + limit + ";POLICY|SET|b|user|@text|cap|" + limit + ";POLICY|SET|c|user|@text")
			for i := range 4500 { // each login has its own time, so that the order of use is unique
				m.now++
				m.logIn(i%2, fmt.Sprint("abc"[i%3:][:1], i, "-"), 1, "ann")
			}
			m.now += 2 * capDelay
			for more := true; more; more = m.HasBacklog() || m.nextSessionDeadline() < m.clock+2000 && m.nextSessionDeadline() != 0 {
				before := m.sessionCounts().Sessions
				m.now += 100
				m.reapEntry()
				if ended := before - m.sessionCounts().Sessions; v == VersionSessionJobs && ended > 2*revokeStep {
					t.Errorf("CAP %s: one entry ends %d sessions", limit, ended)
				}
				if len(m.jobs.running) > 0 {
					m = m.restored(t)
				}
			}
			digests = append(digests, fmt.Sprint(m.Snapshot().Digest(), " ", m.sessionCounts().Sessions))
		}
		if digests[0] != digests[1] {
			t.Errorf("CAP %s leaves %s at once, and %s in steps", limit, digests[0], digests[1])
		}
	}
}

// A long SESSION LIST or COUNT reads a frozen copy, and answers as it does under the lock.
func TestLongListReadsView(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	m.do("ACL|SETUSER|app|on|~b*|+@all")
	for _, line := range []string{"SESSION|LIST|ann", "SESSION|COUNT|ann|DB|3", "SESSION|COUNT|ann|AS|app", "SESSION|LIST|ann|PREFIX|c"} {
		calls, epoch := slices.Concat(requestOf("GET|a1").Calls, requestOf(line).Calls), m.epoch
		want, _ := m.Read(m.now, 1, calls)
		first, _ := m.ReadSome(m.now, 1, calls, 1<<30)
		got, index, _ := m.ReadIndexed(m.now, 1, calls[1:], ReadScope{Bytes: 1 << 30})
		if len(first) != 1 || len(got) != 1 || !bytes.Equal(got[0], want[1]) || index != m.Index() || m.epoch != epoch+1 {
			t.Errorf("%s: got %.50q and %.50q on %d views, want %.50q", line, first, got, m.epoch-epoch, want)
		}
	}
	if got := m.doAs("app", "SESSION|COUNT|ann|AS|default"); got != ":1500" {
		t.Errorf("the option AS widens the permissions of a request: %q", got)
	}
}

func TestListLimit(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s|user|@text")
	for i := range 5 {
		m.now++
		m.do(fmt.Sprintf("SET|s%d|ann", i))
	}
	all, newest := m.do("SESSION|LIST|ann"), m.do("SESSION|LIST|ann|LIMIT|2")
	if !strings.HasPrefix(newest, "*2 ") || !strings.HasSuffix(all, newest[3:]) || m.do("SESSION|LIST|ann|LIMIT|6") != all {
		t.Errorf("got %q of %q", newest, all)
	}
	for _, line := range []string{"SESSION|LIST|ann|LIMIT|0", "SESSION|LIST|ann|LIMIT|x", "SESSION|COUNT|ann|LIMIT|1"} {
		if got := m.do(line); !strings.HasPrefix(got, "-ERR") {
			t.Errorf("%s: got %q", line, got)
		}
	}
}

// Each entry moves one session, so a count that mixed several states would differ.
func TestViewIsOneState(t *testing.T) {
	t.Parallel()
	m, done := withHeavyUser(), make(chan struct{})
	now := m.now
	go func() {
		defer close(done)
		for i := range 2000 {
			m.do(fmt.Sprintf("RENAME|a%d|a-moved%[1]d", i+1))
		}
	}()
	for range 10 {
		got, _ := m.ReadSome(now, 1, requestOf("SESSION|COUNT|ann").Calls, 1<<30)
		if want := Int(manySessions + 3000); !bytes.Equal(got[0], want) {
			t.Errorf("got %q, want %q", got[0], want)
		}
	}
	<-done
}

func BenchmarkLongList(b *testing.B) {
	m := withHeavyUser()
	m.logIn(0, "a-more", 100_000, "ann")
	for _, line := range []string{"SESSION|COUNT|ann", "SESSION|LIST|ann", "SESSION|LIST|ann|LIMIT|1000"} {
		b.Run(line, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				m.ReadSome(m.now, 1, requestOf(line).Calls, 1)
			}
		})
	}
}
