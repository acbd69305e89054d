package resp

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/fsm"
)

type usersStore struct {
	Store
	users *fsm.Users
}

func (s usersStore) Users() *fsm.Users { return s.users }

// reviewingServer returns a server whose cluster has the users of an ACL file, and a function that rewrites that file.
func reviewingServer(t *testing.T, lines string) (*Server, func(string)) {
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(lines string) {
		if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(lines)
	users, err := ReadACLFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{cfg: Config{ACLFile: file}, table: newTable(), store: usersStore{users: users}}
	s.accounts.store, s.accounts.defaultUser = s.store, fsm.DefaultUser("")
	return s, write
}

func TestReviewOfACLFile(t *testing.T) {
	const ada, root = "user ada on >a ~* +get\n", "user default on >r ~* &* +@all\n"
	s, write := reviewingServer(t, ada+root)
	for _, c := range []struct{ file, want string }{
		{ada + root, `[] [] false`},
		{"\ufeff# saved on Windows\r\n" + strings.ReplaceAll(root+ada, "\n", "\r\n"), `[] [] false`},
		{"user ada on >other ~* +get\n" + root, `["ada"] [] false`},
		{ada + root + "user bob\n", `["bob"] [] false`},
		{root, `[] ["ada"] false`},
		{ada, `[] [] false`},
		{ada + "user default on nopass ~* &* +@all\n", `[] [] true`},
	} {
		write(c.file)
		r := s.ReviewUsers()
		if got := fmt.Sprint(r.Differ, r.OnlyInCluster, r.OpensDefault); got != c.want || r.FileError != "" {
			t.Errorf("%q: got %s %s, want %s", c.file, got, r.FileError, c.want)
		}
	}
	if err := os.Remove(s.cfg.ACLFile); err != nil {
		t.Fatal(err)
	}
	if r := s.ReviewUsers(); !r.FileMissing || r.FileError != "" || r.OnlyInCluster != nil {
		t.Errorf("without a file: %+v", r)
	}
}

func TestReviewOfRules(t *testing.T) {
	for rules, want := range map[string]string{
		"on ~blog:* +@all -@dangerous":                      "unconfined",
		"on ~blog:* +@all -@dangerous (+scan|confined)":     "",
		"on ~blog:* +@all -@dangerous -client|tracking":     "",
		"off ~blog:* +@all -@dangerous +flushdb":            "",
		"on ~* +@all -@dangerous +flushdb":                  "flushes",
		"on ~* +@all -@dangerous (+flushdb)":                "flushes",
		"on ~* +@all -@dangerous (+flushdb db=1)":           "",
		"on ~* +@all -@dangerous +flushdb -@dangerous":      "",
		"on ~* +@all -@dangerous +flushdb +flushall":        "",
		"on ~blog:* +@all -@dangerous +flushdb +info -scan": "unconfinedflushes",
	} {
		s, _ := reviewingServer(t, "user blog >b "+rules)
		r := s.ReviewUsers()
		if got := strings.Repeat("unconfined", len(r.Unconfined)) + strings.Repeat("flushes", len(r.Flushers)); got != want {
			t.Errorf("%s: got %q, want %q", rules, got, want)
		}
	}
}
