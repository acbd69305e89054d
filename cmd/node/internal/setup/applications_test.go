package setup

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/resp"
)

// Naming an application of 0.4.0 again tightens its rules once, and keeps what the operator has added.
func TestApplicationOfRelease040IsTightened(t *testing.T) {
	const old = "~blog:* &blog:* +@all -@dangerous +info +role -scan -randomkey"
	for rules, allowed := range map[string]string{
		old: "",
		old + " ~cache:* +fcall +function|list (+flushdb db=1)": "FCALL;FUNCTION LIST",
		old + " +@scripting":  "FCALL;FUNCTION LIST;FUNCTION FLUSH;SCRIPT FLUSH",
		"~blog:* +get +fcall": "FCALL",
	} {
		out := filepath.Join(t.TempDir(), "shop")
		mustRun(t, Command{Out: out, Hosts: []string{"db1,db2,db3"}, Application: []string{"blog", "blog2"}})
		path := filepath.Join(out, vaultFolder, usersFile)
		made, err := os.ReadFile(path)
		must(t, err)
		must(t, os.WriteFile(path, regexp.MustCompile(`~blog:.*`).ReplaceAllLiteral(made, []byte(rules+"\r\n# the operator's note")), 0o600))

		if said := mustRun(t, Command{Out: out}); !strings.Contains(said, "give --application blog again") {
			t.Errorf("without the name: %s", said)
		}
		said := mustRun(t, Command{Out: out, Application: []string{"blog"}})
		if !regexp.MustCompile(`user blog: .* -> .*confined(?s:.*)ACL LOAD`).MatchString(said) || strings.Contains(said, "blog2:") {
			t.Errorf("with the name: %s", said)
		}
		if said := mustRun(t, Command{Out: out, Application: []string{"blog"}}); !strings.Contains(said, "up to date") {
			t.Errorf("with the name again: %s", said)
		}

		text, err := os.ReadFile(path)
		must(t, err)
		for _, kept := range append(strings.Fields(rules), "# the operator's note") {
			if !strings.Contains(string(text), kept) {
				t.Errorf("%s is gone from %s", kept, text)
			}
		}
		users, err := resp.ReadACLFile(filepath.Join(out, "db1", usersFile))
		must(t, err)
		if got := sharedCommandsOf(users.Get("blog")); got != allowed || !users.Get("blog").Confined() {
			t.Errorf("%s may run %q, want %q", users.Get("blog"), got, allowed)
		}
	}
}

func sharedCommandsOf(user *fsm.User) string {
	var allowed []string
	for _, name := range []string{"FCALL", "FUNCTION LIST", "FUNCTION FLUSH", "SCRIPT FLUSH"} {
		var args [][]byte
		for word := range strings.FieldsSeq(name + " 0 0") {
			args = append(args, []byte(word))
		}
		if cmd, _ := fsm.Lookup(args); user.Check(cmd, args) == nil {
			allowed = append(allowed, name)
		}
	}
	return strings.Join(allowed, ";")
}

// Any run gives the applications of 0.6.0 what new ones get, once, and keeps the operator's denials.
func TestApplicationsOfRelease060GetMoreCommands(t *testing.T) {
	out := filepath.Join(t.TempDir(), "shop")
	mustRun(t, Command{Out: out, Hosts: []string{"db1,db2,db3"}, Application: []string{"blog"}})
	path := filepath.Join(out, vaultFolder, usersFile)
	made, err := os.ReadFile(path)
	must(t, err)
	old := strings.NewReplacer(" "+allKeysCommands, "", " "+libraryCommands, "").Replace(string(made))
	must(t, os.WriteFile(path, []byte(old), 0o600))
	mustRun(t, Command{Out: out})
	if got, _ := os.ReadFile(path); old == string(made) || string(got) != string(made) {
		t.Errorf("got\n%s\nwant\n%s", got, made)
	}
	if said := mustRun(t, Command{Out: out}); !strings.Contains(said, "up to date") {
		t.Errorf("the next run: %s", said)
	}

	const generated = "user application on ~* " + basicCommands
	for line, want := range map[string]string{
		generated + " -sort":                    generated + " " + allKeysCommands + " -sort",
		generated + " -scan":                    generated + " " + libraryCommands + " -scan",
		generated + " " + resp.OwnClientsRule:   generated + " " + resp.OwnClientsRule,
		"user application on ~* +get +set +del": "user application on ~* +get +set +del",
	} {
		if got := grantLibraryCommands(applicationUser, line); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
