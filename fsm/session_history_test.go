package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"holdfast/fsm/internal/endings"
)

func withHistory(lines string) *versioned {
	m := newVersioned(LatestVersion)
	m.now = 1_700_000_000_000
	m.do("POLICY|SET|s:|USER|@text|FENCE|1m")
	if lines != "" {
		m.do(lines)
	}
	return m
}

var entryPattern = regexp.MustCompile(`cause \$\d+ (\S+) \$6 handle \$(-1|16).*? by \$(?:-1|\d+ (\S+))(?: \$5 guess \$\d+ (\S+))?`)

// causesIn returns the causes in a reply, newest first. "?" follows one without a handle, "~" its guess, and "@" its ACL user.
func causesIn(reply string) string {
	var all []string
	for _, match := range entryPattern.FindAllStringSubmatch(strings.ReplaceAll(reply, "\r\n", " "), -1) {
		cause := match[1] + map[string]string{"-1": "?"}[match[2]]
		cause = strings.TrimSuffix(cause+"~"+match[4], "~")
		all = append(all, strings.TrimSuffix(cause+"@"+match[3], "@"))
	}
	return strings.Join(all, " ")
}

func (m *versioned) wantCauses(t *testing.T, line, want string) {
	t.Helper()
	if reply := m.do(line); causesIn(reply) != want || reply[0] == '-' {
		t.Fatalf("%s: got %q in %.300s, want %q", line, causesIn(reply), reply, want)
	}
}

// sleep lets time pass, with the entries that a leader would propose, and returns their number.
func (m *versioned) sleep(time Millis) (entries int) {
	end := m.now + time
	for next, ok := m.NextDeadline(); ok && next <= end; next, ok = m.NextDeadline() {
		m.now = max(m.now, next)
		m.reapEntry()
		entries++
	}
	m.now = end
	return entries
}

func (m *versioned) sendBy(author, line string) {
	r := requestOf(line)
	r.Author = author
	m.in(0, r)
}

// logInUsers stores the sessions s:FROM and following, each for the user with its number.
func (m *versioned) logInUsers(from, count int) {
	m.do(fmt.Sprintf("EVAL|for i=%d,%d do redis.call('set','s:'..i,'user'..i) end|0", from, from+count-1))
}

func (m *versioned) countsByCause() string {
	counts := maps.Collect(m.Counts().Sessions.ByCause.All())
	maps.DeleteFunc(counts, func(_ string, n uint64) bool { return n == 0 })
	return strings.TrimPrefix(fmt.Sprint(counts), "map")
}

func TestChangeOfID(t *testing.T) {
	for name, c := range map[string]struct{ first, then, want string }{
		"RENAME":                            {"RENAME|s:old|s:new", "", "new-id"},
		"the old key is deleted first":      {"DEL|s:old", "SET|s:new|ann", "logout~new-id"},
		"the new key is written first":      {"SET|s:new|ann", "DEL|s:old", "logout~new-id"},
		"the new key begins anonymous":      {"DEL|s:old;SET|s:new|", "SET|s:new|ann", "logout~new-id"},
		"MOVE":                              {"MOVE|s:old|1", "", "moved"},
		"RENAME out of the policy":          {"RENAME|s:old|kept", "", "logout"},
		"another user logs in":              {"DEL|s:old", "SET|s:new|bob", "logout"},
		"a login in another application":    {"DEL|s:old", "POLICY|SET|t:|USER|@text;SET|t:new|ann", "logout"},
		"a logout that keeps the key":       {"SET|s:old|", "SET|s:new|ann", "logout"},
		"the newer session logs out":        {"SET|s:new|ann", "DEL|s:new", "logout"},
		"a revoke, and a login":             {"SESSION|REVOKE|USER|ann", "SET|s:new|ann", "revoke revoke"},
		"a login that ends the other two":   {"DEL|s:old|s:phone", "SET|s:new|ann", "logout~new-id logout"},
		"two changes":                       {"SET|s:new|ann;DEL|s:old", "SET|s:third|ann;DEL|s:new", "logout~new-id logout~new-id"},
		"a rolled back login explains none": {"DEL|s:old", "CONFIG|SET|script-max-instructions|100000;EVAL|redis.call('set','s:new','ann') while 1 do end|0", "logout"},
	} {
		t.Run(name, func(t *testing.T) {
			m := withHistory("SET|s:old|ann;SET|s:phone|ann")
			m.sleep(10_000)
			m.do(c.first)
			m.sleep(endings.Window - 1)
			m = m.restored(t)
			if c.then != "" {
				m.do(c.then)
			}
			m.wantCauses(t, "SESSION|HISTORY|ann", c.want)
			m.sleep(endings.Window)
			m.wantCauses(t, "SESSION|HISTORY|ann", c.want)
		})
	}
	for _, steps := range [][2]string{{"DEL|s:old", "SET|s:new|ann"}, {"SET|s:new|ann", "DEL|s:old"}} {
		m := withHistory("SET|s:old|ann")
		for _, step := range steps {
			m.sleep(endings.Window + 1)
			m.do(step)
		}
		m.wantCauses(t, "SESSION|HISTORY|ann", "logout")
	}
}

// The counters name each cause once it is final, whether or not the history is kept.
func TestEndingsAreCounted(t *testing.T) {
	for _, seconds := range []string{"3600", "0"} {
		m := withHistory("CONFIG|SET|session-history-seconds|" + seconds)
		m.logInUsers(0, 10)
		m.sleep(5000)
		m.do("DEL|s:0|s:1|s:2;RENAME|s:7|s:moved;SET|s:new|user2;SET|s:0|user0;SESSION|REVOKE|USER|user3;PEXPIRE|s:4|1;SET|s:5|user6")
		m.sleep(5000)
		m.do("FLUSHALL")
		if got, want := m.countsByCause(), "[flush:6 logout:3 new-id:1 replaced:1 revoke:1 ttl:1]"; got != want {
			t.Errorf("with %s s: got %s, want %s", seconds, got, want)
		}
	}
}

// A limit that a session has exceeded already ends it when the limit begins to apply, and not in the past.
func TestNewLimitEndsSessionNow(t *testing.T) {
	for _, line := range []string{"POLICY|SET|s:|LIFETIME|1h", "POLICY|SET|t:|USER|@text|LIFETIME|1h;RENAME|s:1|t:1"} {
		m := withHistory("SET|s:1|ann")
		m.sleep(5 * 3600_000)
		m.do(line)
		want := fmt.Sprintf("at :%d $5 cause $8 lifetime", m.now)
		m.sleep(1000)
		if got := m.do("SESSION|HISTORY|ann"); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

func TestDroppedWritesAreInTheHistory(t *testing.T) {
	m := withHistory(`POLICY|SET|j:|USER|@json.u|FENCE|1m|MARK|logout;SET|j:1|{"u":"ann"}`)
	for _, line := range []string{"SESSION|REVOKE|USER|ann|BLOCK|1s", `SET|j:2|{"u":"ann"}`, "SET|j:1|unreadable"} {
		m.now++
		m.do(line)
	}
	m.wantCauses(t, "SESSION|HISTORY|ann", "dropped blocked revoke")
	m.wantCauses(t, "SESSION|EXPLAIN|j:1", "dropped revoke")

	m.do(`POLICY|SET|j:|FENCE|1m,observe;SET|j:3|{"u":"bob"};DEL|j:3;SET|j:3|{"u":"bob"}`)
	m.wantCauses(t, "SESSION|HISTORY|bob", "logout")
}

// A value that cannot take a mark logs in on a fenced key. A dropped write then ends that session to release its id.
func TestFenceEndsSession(t *testing.T) {
	m := withHistory("POLICY|SET|h:|FIELD|u|FENCE|1m|MARK|logout")
	for _, line := range []string{"HSET|h:1|u|ann|n|1", "HDEL|h:1|u", "HSET|h:1|u|bob", "HSET|h:1|u|ann"} {
		m.now++
		m.do(line)
	}
	m.wantCauses(t, "SESSION|HISTORY|bob", "fence")
	m.wantCauses(t, "SESSION|HISTORY|ann", "dropped logout")
}

func TestHistoryRespectsACL(t *testing.T) {
	m := withHistory("POLICY|SET|t:|USER|@text;SET|s:1|ann;SET|t:1|ann;SET|t:2|ann;MOVE|t:2|1;SESSION|REVOKE|USER|ann|PREFIX|s:;FLUSHALL")
	for rules, want := range map[string]string{
		"~*":           "flush flush revoke moved",
		"~s:*":         "revoke",
		"~s*|~other:*": "revoke",
		"%R~t:*":       "flush flush moved",
		"~t:*|db=1":    "flush",
		"%W~*":         "",
		"~s:1*":        "",
		"~s:":          "",
		"~*:":          "",
		`~s:\*`:        "",
	} {
		m.do("ACL|SETUSER|app|reset|on|+@all|" + rules)
		read, _ := m.Read(m.now, 1, requestOf("SESSION|HISTORY|ann|AS|app").Calls)
		for _, reply := range []string{m.doAs("app", "SESSION|HISTORY|ann"), string(read[0])} {
			if got := causesIn(reply); got != want {
				t.Errorf("%s: got %q, want %q", rules, got, want)
			}
		}
	}
}

func TestHistoryHasNoKeysOrUserIDs(t *testing.T) {
	m := withHistory("MSET|s:secret1|secret-a|s:secret2|secret-b|s:secret3|secret-c;DEL|s:secret1;SESSION|REVOKE|USER|secret-b;FLUSHALL")
	m.wantCauses(t, "SESSION|EXPLAIN|s:secret3", "flush")
	if strings.Contains(fileOf(t, m.Machine), "secret") {
		t.Error("a snapshot has the key or the user of an ended session")
	}
}

// An idle cluster drops its entries in time, with a few log entries.
func TestHistoryAges(t *testing.T) {
	const hour, week = 3600_000, MaxSessionHistory * 1000
	m := withHistory("POLICY|SET|s:|FENCE|off")
	begin := m.now
	for i := range 7 * 24 {
		m.logInUsers(i, 1)
		m.do(fmt.Sprintf("SET|s:%d|", i))
		m.sleep(hour)
	}
	m.wantCauses(t, "SESSION|HISTORY|user0", "")
	m.wantCauses(t, "SESSION|HISTORY|user3", "logout")
	if since := Millis(m.sessions.endings.Since()); since <= begin || since > begin+3*hour {
		t.Errorf("the history reaches back to hour %d", (since-begin)/hour)
	}
	if entries := m.sleep(week); !m.sessions.endings.IsEmpty() || entries > 64 {
		t.Errorf("after an idle week with %d log entries, %d bytes are left", entries, m.sessions.endings.Bytes())
	}
	if entries := m.sleep(week); entries > 0 {
		t.Errorf("an empty history has caused %d log entries", entries)
	}
}

func TestHistoryIsShortenedAndTurnedOff(t *testing.T) {
	m := withHistory("SET|s:1|ann;SET|s:1|")
	m.sleep(5 * 3600_000)
	m.do("SET|s:2|ann;SESSION|REVOKE|USER|ann;CONFIG|SET|session-history-seconds|3600")
	m.wantCauses(t, "SESSION|HISTORY|ann", "revoke")

	m.do("SET|s:3|ann;DEL|s:3;CONFIG|SET|session-history-seconds|0")
	if got := m.do("SET|s:4|ann;FLUSHALL;SESSION|HISTORY|ann"); !strings.Contains(got, "since $-1") || causesIn(got) != "" {
		t.Errorf("without a history: %s", got)
	}
	m.sleep(endings.Window)
	if file := fileOf(t, m.Machine); strings.Contains(file, "endings") || strings.Contains(file, "deletions") {
		t.Error("a snapshot has a part of the history")
	}
	m.do("CONFIG|SET|session-history-seconds|60")
	turnedOn := fmt.Sprint("since :", m.now, " ")
	m.sleep(1000)
	if got := m.do("SESSION|HISTORY|ann"); !strings.Contains(got, turnedOn) {
		t.Errorf("got %s, want %s", got, turnedOn)
	}
}

// A full store answers and evicts alike with and without the history, which stays within its share.
func TestHistoryTakesNoRoomFromKeys(t *testing.T) {
	const maxMemory = 4_000_000
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		limit := fmt.Sprintf("POLICY|SET|s:|FENCE|off;CONFIG|SET|maxmemory|%d|maxmemory-policy|%s", maxMemory, policy)
		with, without := withHistory(limit+"|session-history-seconds|99999"), withHistory(limit+"|session-history-seconds|0")
		for i := range 12_000 {
			line := fmt.Sprintf("SET|s:%d%s|user%[1]d|PX|6000", i, strings.Repeat("x", 700))
			with.now++
			without.now++
			if got, want := with.do(line), without.do(line); got != want || with.Memory() != without.Memory() {
				t.Fatalf("%s, write %d: got %s with %+v, want %s with %+v", policy, i, got, with.Memory(), want, without.Memory())
			}
		}
		log := &with.sessions.endings
		if log.Bytes() > maxMemory/50 || log.Bytes() < maxMemory/100 {
			t.Errorf("%s: the history has %d bytes", policy, log.Bytes())
		}
	}
}

// Turning the history off erases the latest logouts too, whose cause is not final yet.
func TestHistoryIsErasedAtOnce(t *testing.T) {
	m := withHistory("SET|s:1|ann;DEL|s:1;CONFIG|SET|session-history-seconds|0;CONFIG|SET|session-history-seconds|60")
	m.wantCauses(t, "SESSION|HISTORY|ann", "")
}

// A wave of evictions that the history has no room for keeps its cause for every user, and leaves the earlier entries.
func TestMassEvictionInHistory(t *testing.T) {
	m := withHistory("CONFIG|SET|maxmemory-policy|allkeys-lru;SET|s:1|ann;SESSION|REVOKE|USER|ann")
	m.logInUsers(0, 20_000)
	m.do("CONFIG|SET|maxmemory|100")
	m.sleep(5000)
	for i := 0; i < 20_000; i += 97 {
		got := causesIn(m.do(fmt.Sprint("SESSION|HISTORY|user", i)))
		if got != "eviction?" && got != "eviction eviction?" {
			t.Fatalf("user %d has %q", i, got)
		}
	}
	m.wantCauses(t, "SESSION|HISTORY|ann", "revoke eviction?")
}

// No import revives a session of a REVOKEALL that had more endings than the history has room for.
func TestImportAfterMassRevoke(t *testing.T) {
	m := withHistory("CONFIG|SET|maxmemory|4000000")
	m.logInUsers(0, 4900)
	m.do("SESSION|REVOKEALL")
	m.sleep(3600_000)
	for i := 0; i < 4900; i += 97 {
		got := m.do(fmt.Sprintf("SESSION|RESTORE|s:%d|0|user%[1]d|", i))
		if got != "+ENDED" {
			t.Fatalf("session %d: %s", i, got)
		}
	}
}

// The history does not claim the time in which the index could miss sessions, whose expiry nobody records.
func TestHistoryBeginsWhenAllIsIndexed(t *testing.T) {
	m := withHistory("EVAL|for i=1,20000 do redis.call('set','t:'..i,'user'..i,'px',20) end|0;POLICY|SET|t:|USER|@text")
	expired := m.now + 20
	m.sleep(5000)
	var since Millis
	fmt.Sscanf(m.do("SESSION|HISTORY|user1|PREFIX|t:"), "%%4 $5 since :%d", &since)
	if since < expired || since > expired+1000 {
		t.Errorf("the history claims to be complete from %d ms after the expiries", since-expired)
	}
}

// An import is no login, so the store neither counts it as one nor shows its time as the session's beginning.
func TestImportedLoginIsUnknown(t *testing.T) {
	m := withHistory("SET|holdfast-import:1|ann;RENAME|holdfast-import:1|s:1")
	imported := m.now
	m.sleep(5000)
	for _, line := range []string{"SESSION|LIST|ann", "SESSION|EXPLAIN|s:1"} {
		got := m.do(line)
		if !strings.Contains(got, "predates-policy") || !strings.Contains(got, "seen $-1") {
			t.Errorf("%s: %s", line, got)
		}
	}
	got := m.do(fmt.Sprint("SESSION|REVOKE|USER|ann|BEFORE|", imported-1000))
	if got != ":1" || m.Counts().Sessions.Logins != 0 {
		t.Errorf("a revoke of the logins before the import gives %s, after %d logins", got, m.Counts().Sessions.Logins)
	}
}

func TestHistoryOutlastsMistypedMaxMemory(t *testing.T) {
	m := withHistory("CONFIG|SET|maxmemory-policy|allkeys-lru")
	m.logInUsers(0, 1000)
	m.do("CONFIG|SET|maxmemory|100")
	m.wantCauses(t, "SESSION|HISTORY|user7", "eviction")
}

// A flush visits no session. If their list does not fit, the history names the flush to everybody, and keeps its entries.
func TestLargeFlush(t *testing.T) {
	for maxMemory, want := range map[int][2]string{100_000_000: {"flush@admin", ""}, 10_000_000: {"flush?@admin", "flush?@admin"}} {
		m := withHistory(fmt.Sprint("SET|s:bob|bob;SET|s:bob|;CONFIG|SET|maxmemory|", maxMemory))
		m.logInUsers(0, 20_000)
		m.sendBy("admin", "FLUSHALL")
		m = m.restored(t)
		m.wantCauses(t, "SESSION|HISTORY|user19999", want[0])
		m.wantCauses(t, "SESSION|EXPLAIN|s:19999", want[0])
		m.wantCauses(t, "SESSION|HISTORY|stranger", want[1])
		m.wantCauses(t, "SESSION|EXPLAIN|other", "")
		m.wantCauses(t, "SESSION|HISTORY|bob", strings.TrimSpace(want[1]+" logout"))
	}
}

func TestSwapInHistory(t *testing.T) {
	m := withHistory("SET|s:1|ann;SWAPDB|2|3")
	m.sendBy("admin", "SWAPDB|1|0")
	m.wantCauses(t, "SESSION|HISTORY|ann", "moved?@admin")
	m.wantCauses(t, "SESSION|EXPLAIN|s:1", "moved?@admin")
	m.do("CONFIG|SET|script-max-instructions|1000000")
	if got := m.do("EVAL|for i=1,1000 do redis.call('swapdb',0,1) end|0"); got[0] != '-' {
		t.Errorf("a loop that fills the history is within the limit: %s", got)
	}
}

// Each session of a large revoke has one entry, whether the job removes it or a flush or SWAPDB comes first.
func TestLargeRevokeInHistory(t *testing.T) {
	for _, next := range []string{"DBSIZE", "FLUSHALL", "SWAPDB|0|1", "SWAPDB|0|1;FLUSHALL"} {
		m := withHistory("")
		m.logInUsers(0, maxAtomicSessions+1)
		m.sendBy("admin", "SESSION|REVOKEALL|JOB|0")
		m.reapEntry()
		m = m.restored(t)
		m.do(next)
		m.sleep(1000)
		for i := 0; i < maxAtomicSessions; i += 97 {
			m.wantCauses(t, fmt.Sprint("SESSION|HISTORY|user", i), "revoke@admin")
		}
	}
}

func TestRestoreInHistory(t *testing.T) {
	for withSessions, want := range map[bool]string{true: "restore? logout", false: "restore?"} {
		m := withHistory("SET|s:1|ann;SET|s:1|")
		var backup bytes.Buffer
		m.Snapshot().WriteBackup(&backup)
		restored, err := LoadBackup(&backup, withSessions)
		if err != nil {
			t.Fatal(err)
		}
		restored.Detach("a note")
		replies, _ := restored.Read(m.now, 1, requestOf("SESSION|HISTORY|ann").Calls)
		if got := causesIn(string(replies[0])); got != want {
			t.Errorf("with sessions %v: got %q, want %q", withSessions, got, want)
		}
		later := &versioned{restored, m.v, m.now + 3600_000}
		later.reapEntry()
		replies, _ = later.Read(later.now, 1, requestOf("SESSION|HISTORY|ann").Calls)
		if !strings.Contains(string(replies[0]), fmt.Sprint("since\r\n:", later.now)) {
			t.Errorf("the history claims the hour that the restore has lost: %s", replies[0])
		}
	}
}

// BenchmarkHistory measures lookups in a history of a million endings, and a flush of a million sessions.
func BenchmarkHistory(b *testing.B) {
	const sessions, step = 1_000_000, 10_000
	m := withHistory("POLICY|SET|s:|FENCE|off")
	for i := 0; i < sessions; i += step {
		m.logInUsers(i, step)
		m.do(fmt.Sprintf("EVAL|for i=%d,%d do redis.call('set','s:'..i,'other'..i) end|0", i, i+step-1))
	}
	for _, line := range []string{"SESSION|HISTORY|user7", "SESSION|EXPLAIN|s:7"} {
		b.Run(line, func(b *testing.B) {
			for b.Loop() {
				m.Read(m.now, 1, requestOf(line).Calls)
			}
			b.ReportMetric(float64(m.sessions.endings.Bytes())/sessions, "B/ending")
		})
	}
	b.Run("FLUSHDB", func(b *testing.B) {
		tx := Tx{m: m.Machine}
		for b.Loop() {
			before := tx.begin()
			tx.flush(0)
			tx.rollback(before)
		}
	})
}
