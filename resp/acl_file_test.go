package resp

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/resp/text/texttest"
)

func readACLText(t *testing.T, data string) (*fsm.Users, error) {
	file := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(file, []byte(data), 0o600); err != nil {
		t.Fatal(err)
	}
	return ReadACLFile(file)
}

func TestACLFileInEveryForm(t *testing.T) {
	want := "user shop on #" + fsm.PasswordHash("pä#ss") + " ~sess:* resetchannels +@all (~a resetchannels -@all +get)"
	for name, data := range texttest.Forms("USER\tshop ON >pä#ss ~sess:* +@ALL (~a +GET) \n\n  # a comment\n") {
		if users, err := readACLText(t, string(data)); err != nil || len(users.All()) != 1 || users.All()[0].String() != want {
			t.Errorf("%s: got %v, %v", name, users, err)
		}
	}
	for _, saved := range []string{ // as ACL SAVE writes them
		"user caf\xe9 off ~\xff* resetchannels -@all",
		"user a\u00a0b off ~x\u2003y resetchannels -@all",
		"user a off resetchannels -@all (~f(x) resetchannels -@all +get)",
	} {
		if users, err := readACLText(t, saved); err != nil || users.All()[0].String() != saved {
			t.Errorf("%q: got %v, %v", saved, users, err)
		}
	}
}

func TestACLFileFaults(t *testing.T) {
	for line, want := range map[string]string{
		"user a on hunter2":                       "rule 2: Syntax error",
		"user a on >my -hunter2":                  "rule 3: Unknown command",
		"user a on #hunter2":                      "rule 2: The password hash",
		"user a <hunter2":                         "rule 1: The password you",
		"user a (>hunter2":                        "unmatched parenthesis",
		"user a >hunter2 # rotate":                "a comment needs",
		`user a >"hunter2"`:                       "quotes would be part",
		"user a >hunter2\xe9":                     "line 2 is not UTF-8",
		`user a ">hunter2"`:                       "an ACL file has no quotes around a rule",
		"user a off resetchannels -@all +nothing": "rule 4: Unknown command",
		"user >hunter2 on":                        "the username is missing",
		">hunter2":                                "line should start with user",
		"user first >hunter2":                     "duplicate user",
	} {
		_, err := readACLText(t, "user first\n"+line)
		if err == nil || !strings.Contains(err.Error(), "users.acl:2: "+want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %s", line, err, want)
		}
	}
}

func TestSameUsers(t *testing.T) {
	s := &Server{accounts: accounts{store: newMemoryStore(), defaultUser: fsm.DefaultUser(fsm.PasswordHash("a"))}}
	open := &Server{accounts: accounts{store: newMemoryStore(), defaultUser: fsm.DefaultUser("")}}
	saved, _ := fsm.ParseUsers([]string{s.accounts.defaultUser.String()})
	if none := new(fsm.Users); !s.SameUsers(saved, none) || open.SameUsers(saved, none) {
		t.Error("a saved default user must equal the one in force, and no other")
	}
}
