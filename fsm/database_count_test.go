package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// in is do for one request in a database.
func (m *versioned) in(db uint8, r Request) string {
	r.Calls[len(r.Calls)-1].DB = db
	index := m.Index() + 1
	reply := m.Apply(index, entryOf(m.v, m.now, index, r))[0].Reply
	return strings.TrimSpace(strings.ReplaceAll(string(reply), "\r\n", " "))
}

const outOfRange = "-ERR DB index is out of range"

func TestDatabasesNeedVersion4(t *testing.T) {
	m := newVersioned(Version3)
	if got := m.do("CONFIG|SET|databases|64;SWAPDB|0|16"); got != outOfRange {
		t.Errorf("version 3 answers %q", got)
	}
	restored := &versioned{restoredFrom(t, m.Machine), Version4, m.now}
	m.v = Version4
	if got, again := m.do("SWAPDB|0|63"), restored.do("SWAPDB|0|63"); got != "+OK" || again != got {
		t.Errorf("after the rise: %q, and %q after a restore", got, again)
	}
	high := requestOf("DEL|k")
	high.Calls[0].DB = Databases
	for _, r := range []Request{requestOf("CONFIG|SET|timeout|1|DATABASES|17"), high} {
		if CheckRequest(r, Version3) == nil || CheckRequest(r, Version4) != nil {
			t.Errorf("%q must enter the log from version 4 on", r.Calls[0].Args)
		}
	}
	if err := CheckRequest(requestOf("CONFIG|SET|databases|16"), Version1); err != nil {
		t.Error(err)
	}
}

// CheckRequest sees a command before its arity is checked.
func TestOptionsVersionOfBareCommands(t *testing.T) {
	for name, cmd := range commandTable {
		lines := []string{name}
		for _, sub := range cmd.Subcommands {
			lines = append(lines, name+"|"+sub.Name)
		}
		for _, line := range lines {
			r := requestOf(line)
			found, err := Lookup(r.Calls[0].Args)
			if err == nil && found.Version <= Version3 && CheckRequest(r, Version3) != nil {
				t.Errorf("%s has no option that needs version 4", line)
			}
		}
	}
}

func TestConfigReplace(t *testing.T) {
	r := requestOf("CONFIG|REPLACE|timeout||1")
	if CheckRequest(r, Version3) == nil || CheckRequest(r, Version4) != nil {
		t.Error("it must enter the log from version 4 on")
	}
	if got := newVersioned(Version3).do("CONFIG|REPLACE|timeout||1"); got != "-ERR syntax error" {
		t.Errorf("version 3 answers %q", got)
	}
	m := newVersioned(Version4)
	for _, step := range []struct {
		args, want string
		databases  int
	}{
		{"databases|16|32", "$-1", 16},
		{"databases||64", "+OK", 64},
		{"databases||32", "$-1", 64},
		{"databases|64|257", "-ERR CONFIG SET failed", 64},
		{"databases|64", "-ERR syntax error", 64},
		{"DATABASES|64|128", "+OK", 128},
	} {
		if got := m.do("CONFIG|REPLACE|" + step.args); !strings.HasPrefix(got, step.want) || m.Databases() != step.databases {
			t.Errorf("%s: got %q and %d databases, want %q and %d", step.args, got, m.Databases(), step.want, step.databases)
		}
	}
}

// Every command is refused in a database that does not exist, on every way into the machine.
func TestMissingDatabase(t *testing.T) {
	m := newVersioned(Version4)
	m.do("CONFIG|SET|databases|64|maxmemory|1000000|maxmemory-policy|allkeys-lru;POLICY|SET||user|@text|idle|1h")
	m.sessions.reads.add(63, 1, m.reads.noted)
	m.do("CONFIG|SET|databases|16")
	m.TakeReads()
	for _, cmd := range commandTable {
		r := requestOf(cmd.Name + strings.Repeat("|1", max(cmd.Arity, -cmd.Arity)-1))
		if cmd.Subcommands != nil || cmd.Name == "AWAIT" {
			continue
		}
		if got := m.in(63, r); got != outOfRange {
			t.Errorf("%s: %q", cmd.Name, got)
		}
		calls := append(r.Calls, r.Calls...)
		if replies, _ := m.Read(m.now, 1, calls); !strings.HasPrefix(string(replies[1]), outOfRange) {
			t.Errorf("%s in a read: %q", cmd.Name, replies)
		}
		m.GroupLength([]Request{r, r}, 1<<20, true)
		_ = slices.Collect(m.Unseen(m.now, calls, false))
	}
	if got := m.in(63, requestOf("AWAIT|1|BLPOP|q|0")); got != outOfRange {
		t.Errorf("BLPOP: %q", got)
	}
	both := Request{Multi: true, Calls: append(requestOf("SET|k|v").Calls, requestOf("SET|k|v").Calls...)}
	if got := m.in(63, both); !strings.HasPrefix(got, "-EXECABORT") || m.do("DBSIZE") != ":0" {
		t.Errorf("half a transaction: %q", got)
	}
	if keys, _ := m.Keys(63); keys+m.FieldExpires(63)+int(m.MeanTTL(63, 0)) != 0 || m.Counts().Panics != 0 {
		t.Errorf("%d keys, %d panics", keys, m.Counts().Panics)
	}
}

func TestLoweringDatabases(t *testing.T) {
	for _, test := range []struct{ use, what, end string }{
		{"SET|k|v", "keys", "DEL|k"},
		{"WATCH|1|k", "watched keys", "UNWATCH|1"},
		{"AWAIT|1|BLPOP|q|0", "blocked clients", "UNAWAIT|1"},
	} {
		m := newVersioned(Version4)
		m.do("CONFIG|SET|databases|256")
		m.in(200, requestOf(test.use))
		m.Machine = restoredFrom(t, m.Machine)
		want := "database 200 still has " + test.what + ", so at least 201 are needed"
		if got := m.do("CONFIG|SET|databases|200"); !strings.HasSuffix(got, want) || m.do("CONFIG|SET|databases|201") != "+OK" {
			t.Errorf("got %q, want %q", got, want)
		}
		damaged := strings.Replace(fileOf(t, m.Machine), "databases\x03201", "databases\x03200", 1)
		if err := New().Restore(strings.NewReader(damaged[:len(damaged)-8] + strings.Repeat("\x00", 8))); err == nil {
			t.Errorf("a snapshot may have %s beyond its databases", test.what)
		}
		m.in(200, requestOf(test.end))
		if got := m.do("CONFIG|SET|databases|16"); got != "+OK" || m.Databases() != 16 {
			t.Errorf("after %s: %q, and %d databases", test.end, got, m.Databases())
		}
		if _, all := m.Changes(); !all {
			t.Error("clients that wait for a stream in a database that is gone are not woken")
		}
	}
}

// A blocked client whose answer was lost asks again. Its element has left the database, which may be gone by then.
func TestAnswerOutlastsItsDatabase(t *testing.T) {
	m := newVersioned(Version4)
	m.do("CONFIG|SET|databases|32")
	m.in(31, requestOf("AWAIT|1|BLPOP|q|0"))
	m.in(31, requestOf("RPUSH|q|job"))
	m.do("CONFIG|SET|databases|16")
	if got := m.in(31, requestOf("AWAIT|1|BLPOP|q|0")); got != "*2 $1 q $3 job" || m.Databases() != 16 {
		t.Errorf("got %q with %d databases", got, m.Databases())
	}
}

func TestUndoneResize(t *testing.T) {
	m := newVersioned(Version4)
	m.do("SET|k|v;CONFIG|SET|script-max-instructions|100000")
	r := Request{Multi: true}
	for _, line := range []string{"CONFIG|SET|databases|64", "SWAPDB|0|63", "EVAL|while true do end|0"} {
		r.Calls = append(r.Calls, requestOf(line).Calls...)
	}
	if got := m.in(0, r); !strings.HasPrefix(got, "-EXECABORT") || m.Databases() != 16 || m.do("GET|k") != "$1 v" {
		t.Errorf("got %q with %d databases", got, m.Databases())
	}
}

func TestBackupOfHighDatabases(t *testing.T) {
	m := newVersioned(Version4)
	m.do("CONFIG|SET|databases|256;POLICY|SET|s|user|@text|fence|1h")
	for _, db := range []uint8{15, 125, 126, 127, 128, 255} {
		m.in(db, requestOf("MSET|k|v|s1|ann|s2|bob"))
		m.do(fmt.Sprint("SESSION|REVOKE|USER|ann|BLOCK|1m|DB|", db))
	}
	m.do("SESSION|REVOKE|USER|eve|BLOCK|1m")
	if file := fileOf(t, m.Machine); fileOf(t, restoredFrom(t, m.Machine)) != file {
		t.Error("a restore has changed the state")
	}
	for sessions, want := range map[bool]int{true: 2, false: 1} {
		loaded, err := LoadBackup(bytes.NewReader(backupOf(t, m.Machine)), sessions)
		if err != nil {
			t.Fatal(err)
		}
		if keys, _ := loaded.Keys(255); keys != want {
			t.Errorf("database 255 has %d keys, want %d", keys, want)
		}
	}
	var dump bytes.Buffer
	m.Snapshot().WriteKeys(&dump)
	if _, _, err := LoadBase(&dump); !errors.Is(err, ErrNoFullBackup) {
		t.Errorf("a dump like that of Redis: %v", err)
	}
}
