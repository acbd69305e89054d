package localusers

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for _, test := range []struct {
		values []string
		want   string
	}{
		{nil, ""},
		{[]string{""}, ""},
		{[]string{"www-data, 1000", "@web,@33,www-data,"}, "www-data,1000,@web,@33"},
		{[]string{`ada@example.com, SHOP\ada`}, `ada@example.com,SHOP\ada`},
		{[]string{"none", "ada bob"}, "ada,bob"},
		{[]string{"none", "none"}, "none"},
		{[]string{"www-data,all"}, "all"},
	} {
		if got, err := Parse(test.values...); err != nil || got.String() != test.want {
			t.Errorf("Parse(%q) = %q, %v, want %q", test.values, got, err, test.want)
		}
	}
	for _, value := range []string{"@", "-1", "--help", "4294967295", "99999999999", "33:33", "*", "a\x00b"} {
		if got, err := Parse(value); err == nil {
			t.Errorf("Parse(%q) = %q, want an error", value, got)
		}
	}
}

func TestWith(t *testing.T) {
	for _, test := range []struct{ list, entry, want string }{
		{"", "ada", "ada"},
		{"none", "ada", "ada"},
		{"bob,@web", "ada", "bob,@web,ada"},
		{"ada", "ada", "ada"},
		{"all", "ada", "all"},
		{"bob", "all", "all"},
	} {
		list, _ := Parse(test.list)
		if got := list.With(test.entry).String(); got != test.want || list.String() != test.list {
			t.Errorf("%q with %q = %q and leaves %q, want %q", test.list, test.entry, got, list, test.want)
		}
	}
}

func TestCheck(t *testing.T) {
	if err := (List{"root", "54321", "@54321"}).Check(); err != nil {
		t.Error(err)
	}
	err := List{"no-such-account", "root", "@no-such-group"}.Check()
	if !errors.Is(err, ErrUnknown) || !strings.Contains(err.Error(), "no-such-account") || !strings.Contains(err.Error(), "@no-such-group") {
		t.Errorf("got %v, want both unknown names", err)
	}
}

func TestSystemDirectory(t *testing.T) {
	if got := Name(0) + " " + Name(54321); got != "root 54321" {
		t.Errorf("got the names %q, want root and a number", got)
	}
	if groups, err := (system{}).groupsOf(0); err != nil || !slices.Contains(groups, 0) {
		t.Errorf("root has the groups %v, %v, want 0 among them", groups, err)
	}
	if groups, err := (system{}).groupsOf(54321); !errors.Is(err, ErrUnknown) {
		t.Errorf("a number without an account has the groups %v, %v, want ErrUnknown", groups, err)
	}
	if _, err := os.Stat("/usr/bin/getent"); err != nil {
		return
	}
	if uid, err := idFromGetent("passwd", "root"); uid != 0 || err != nil {
		t.Errorf("getent gives root the uid %d, %v", uid, err)
	}
}
