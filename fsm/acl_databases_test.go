package fsm

import (
	"strings"
	"testing"
)

// Unlike in Valkey 9.1.0, a key can leave or enter a database only with the permission for that.
func TestMovesNeedBothDatabases(t *testing.T) {
	user, err := ParseUser("user u on ~* +@all db=1,2")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		db         int
		line, want string
	}{
		{1, "MOVE|k|2", ""}, {1, "COPY|k|l", ""}, {1, "COPY|k|l|REPLACE|DB|2", ""}, {1, "MOVE|k|99", ""},
		{0, "MOVE|k|1", "0"}, {0, "COPY|k|l", "0"}, {0, "COPY|k|l|DB|1", "0"},
		{1, "MOVE|k|0", "0"}, {1, "COPY|k|l|REPLACE|DB|3", "3"}, {1, "COPY|k|l|DB|2|DB|0", "0"},
	} {
		args := requestOf(c.line).Calls[0].Args
		cmd, _ := Lookup(args)
		got := ""
		if denial := user.CheckIn(Place{DB: c.db, Databases: 16}, cmd, args); denial != nil {
			got = denial.Object
		}
		if got != c.want {
			t.Errorf("%s in database %d: the denied database is %q, want %q", c.line, c.db, got, c.want)
		}
	}
}

// The commands that find their keys in the session index keep to the user's databases.
func TestSessionsKeepToDatabases(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s|USER|@text;ACL|SETUSER|u|on|~*|+@all|db=1")
	m.logIn(0, "s", 3, "ada")
	m.logIn(1, "s", 2, "ada")
	for _, step := range [][2]string{
		{"SESSION|COUNT|ada", ":2"},
		{"SESSION|COUNT|ada|DB|0", "-NOPERM"},
		{"SESSION|REVOKE|USER|ada|BLOCK|1m", "-NOPERM BLOCK needs a DB"},
		{"SESSION|REVOKE|USER|ada|BLOCK|1m|DB|0", "-NOPERM"},
		{"SESSION|REVOKE|USER|ada|BLOCK|1m|DB|1", ":2"},
		{"SESSION|REVOKEALL", ":0"},
	} {
		if got := m.doAs("u", step[0]); !strings.HasPrefix(got, step[1]) {
			t.Errorf("%s: got %q, want %q", step[0], got, step[1])
		}
	}
	if got := m.restored(t).do("SESSION|COUNT|ada"); got != ":3" {
		t.Errorf("%s sessions are left in database 0", got)
	}
	if got, want := m.restored(t).userLine("u"), "user u on ~* resetchannels db=1 +@all"; got != want {
		t.Errorf("restored as %q, want %q", got, want)
	}
}

func TestDatabaseRulesNeedVersion7(t *testing.T) {
	for line, first := range map[string]Version{
		"ACL|SETUSER|db=1|on|~db=1":                              Version1,
		"ACL|SETUSER|u|on|DB=1":                                  Version7,
		"ACL|SETUSER|u|alldbs":                                   Version7,
		"ACL|SETUSER|u|(+flushdb resetdbs)":                      Version7,
		"ACL|LOAD|user a on|user u off resetchannels db=1 -@all": Version7,
	} {
		for v := Version1; v <= LatestVersion; v++ {
			if err := CheckRequest(requestOf(line), v); (err == nil) != (v >= first) {
				t.Errorf("%q at version %d: %v", line, v, err)
			}
		}
	}
}
