package consistency

import (
	"strings"
	"testing"
)

func TestCheckLogins(t *testing.T) {
	all := []*login{{key: "login:0", user: "user0"}, {key: "login:1", user: "user0"}}
	all[1].ended.Store(true)
	for _, test := range []struct {
		values []string
		count  int64
		wrong  string
	}{
		{[]string{"user0", ""}, 1, ""},
		{[]string{"user0", "user0"}, 2, "login:1 has come back"},
		{[]string{"user0", ""}, 0, "the index counts 0"},
	} {
		got := strings.Join(checkLogins(all, test.values, []any{test.count}), "\n")
		if (got == "") != (test.wrong == "") || !strings.Contains(got, test.wrong) {
			t.Errorf("got %q, want %q", got, test.wrong)
		}
	}
}
