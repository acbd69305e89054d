package main

import (
	"reflect"
	"strings"
	"testing"

	"holdfast/fsm"
)

func TestRestoreUsers(t *testing.T) {
	parse := func(lines ...string) *fsm.Users {
		users, err := fsm.ParseUsers(lines)
		if err != nil {
			t.Fatal(err)
		}
		return users
	}
	of := func(list string) *fsm.Users {
		var lines []string
		for rules := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
			lines = append(lines, "user "+rules)
		}
		return parse(lines...)
	}
	for name, test := range map[string]struct {
		inBackup, inFile, requirepass, want string // users, separated by commas
		names                               restoredUsers
	}{
		"the file wins": {"app on >old +get,same on >s", "app on >new,same on >s,later on >l", "", "app on >new,same on >s,later on >l",
			restoredUsers{replaced: []string{"app"}}},
		"a user that the file lacks": {"gone on >g ~k +get,idle off >i", "app on >a", "", "app on >a,gone off >g ~k +get,idle off >i",
			restoredUsers{disabled: []string{"gone"}}},
		"no file": {"app on >old", "", "pw", "app on >old", restoredUsers{unchecked: []string{"app"}}},
		"requirepass wins, and grants nothing more": {"default off >old >older +get", "", "new", "default off >new +get",
			restoredUsers{replaced: []string{"default"}}},
		"requirepass closes an open cluster": {"default on nopass", "app on >a", "new", "app on >a,default on >new",
			restoredUsers{replaced: []string{"default"}}},
		"the file's default wins over requirepass": {"default on >old", "default on >file", "new", "default on >file",
			restoredUsers{replaced: []string{"default"}}},
		"without requirepass, default keeps its password": {"default on >old", "app on >a", "", "app on >a,default on >old",
			restoredUsers{unchecked: []string{"default"}}},
	} {
		got := restoreUsers(of(test.inBackup), of(test.inFile), test.requirepass)
		if users := parse(got.lines...); !reflect.DeepEqual(users.LoadCommand(), of(test.want).LoadCommand()) {
			t.Errorf("%s: got %v, want %s", name, users.All(), test.want)
		}
		if got.lines = nil; !reflect.DeepEqual(got, test.names) {
			t.Errorf("%s: got %+v, want %+v", name, got, test.names)
		}
	}
}
