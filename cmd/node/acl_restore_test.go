package main

import (
	"fmt"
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
	leaked := fsm.PasswordHash("leaked")
	removed := fsm.RemovedPasswords(fsm.PasswordID("app", leaked) + " " + fsm.PasswordID("default", leaked) + " " + fsm.PasswordID("gone", fsm.NoPassword))
	for _, test := range [][3]string{
		{"default on >old +@all", "app on >a", ""},
		{"default on >new +@all", "", "leaked"},
		{"", "", "leaked"},
		{"ann on >a +@all,default on >pw +get", "", "pw"},
	} {
		if got := restoreUsers(of(test[0]), of(test[1]), test[2], removed); got.check() == nil {
			t.Errorf("%q: the restore goes on with the users %v", test, got.lines())
		}
	}
	for name, test := range map[string]struct {
		inBackup, inFile, requirepass, want string // users, separated by commas
		names                               restoredUsers
	}{
		"the file wins": {"app on >old +get,same on >s", "app on >new,same on >s,later on >l", "", "app on >new,same on >s,later on >l",
			restoredUsers{replaced: []string{"app"}}},
		"a user that the file lacks": {"gone on >g ~k +get,idle off >i", "app on >a", "", "app on >a,gone off >g ~k +get,idle off >i",
			restoredUsers{disabled: []string{"gone"}}},
		"off in either source": {"blog off >b,shop on >s,wiki off >old", "blog on >b,shop off >s,wiki on >new", "pw", "blog off >b,shop off >s,wiki off >new",
			restoredUsers{replaced: []string{"shop", "wiki"}, stillOff: []string{"blog", "wiki"}}},
		"another administrator is left": {"ann off >a +@all,bob on >b +@admin,default off", "ann on >a +@all,bob on >b +@admin", "", "ann off >a +@all,bob on >b +@admin,default off",
			restoredUsers{stillOff: []string{"ann"}}},
		"default is the administrator that is left": {"ann off >a +@all", "ann on >a +@all", "pw", "ann off >a +@all", restoredUsers{stillOff: []string{"ann"}}},
		"no administrator is left": {"ann off >a +acl,app off >p +@all -@dangerous,default off >pw +@all,eve on >e +@all,old off >o +@all",
			"ann on >a +acl,app on >p +@all -@dangerous,old off >o +@all", "pw",
			"ann on >a +acl,app off >p +@all -@dangerous,default off >pw +@all,eve off >e +@all,old off >o +@all",
			restoredUsers{disabled: []string{"eve"}, stillOff: []string{"app"}, enabled: []string{"ann"}}},
		"only the backup knows the password of default": {"ann off >a +@all,default on >thief +@all", "ann on >a +@all", "", "ann on >a +@all,default on +@all",
			restoredUsers{lostDefault: true, enabled: []string{"ann"}}},
		"an administrator has a new password": {"ann off >old +@all", "ann on >new +@all", "pw", "ann on >new +@all",
			restoredUsers{replaced: []string{"ann"}, enabled: []string{"ann"}}},
		"requirepass is the only way in": {"default off >pw +@all", "", "pw", "default on >pw +@all", restoredUsers{enabled: []string{"default"}}},
		"without a file, the backup's administrator is disabled": {"ann on >a +@all,default off >pw +@all", "", "pw", "ann off >a +@all,default on >pw +@all",
			restoredUsers{disabled: []string{"ann"}, enabled: []string{"default"}}},
		"no file": {"app on >old", "", "pw", "app off >old", restoredUsers{disabled: []string{"app"}}},
		"requirepass wins, and grants nothing more": {"default off >old >older +get", "", "new", "default off >new +get",
			restoredUsers{replaced: []string{"default"}}},
		"requirepass closes an open cluster": {"default on nopass", "app on >a", "new", "app on >a,default on >new",
			restoredUsers{replaced: []string{"default"}}},
		"the file's default wins over requirepass": {"default on >old", "default on >file", "new", "default on >file",
			restoredUsers{replaced: []string{"default"}}},
		"an open cluster stays open": {"default on nopass +@all", "", "", "default on nopass +@all", restoredUsers{}},
		"the file has only a removed password": {"app on >new", "app on >leaked", "pw", "app off >new",
			restoredUsers{outdated: []string{"app"}, disabled: []string{"app"}}},
		"the file has a removed password too": {"app on >new", "app on >leaked >new", "pw", "app on >new", restoredUsers{outdated: []string{"app"}}},
		"the file has a deleted user":         {"", "gone on nopass", "pw", "", restoredUsers{outdated: []string{"gone"}}},
		"requirepass stands in for the file's removed password": {"default on >pw +@all", "default on >leaked +@all", "pw", "default on >pw +@all",
			restoredUsers{outdated: []string{"default"}}},
		"requirepass was removed": {"default on >new +@all", "ann on >a +@all", "leaked", "ann on >a +@all,default on +@all", restoredUsers{lostDefault: true}},
	} {
		got := restoreUsers(of(test.inBackup), of(test.inFile), test.requirepass, removed)
		if users := parse(got.lines()...); !reflect.DeepEqual(users.LoadCommand(), of(test.want).LoadCommand()) {
			t.Errorf("%s: got %v, want %s", name, users.All(), test.want)
		}
		if got.users = nil; fmt.Sprint(got) != fmt.Sprint(test.names) {
			t.Errorf("%s: got %+v, want %+v", name, got, test.names)
		}
	}
}
