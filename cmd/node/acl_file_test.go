package main

import (
	"log/slog"
	"strings"
	"testing"

	"holdfast/resp"
)

func TestACLFileRemovesNoPassword(t *testing.T) {
	for _, test := range []struct {
		password, rules string
		kept            bool
	}{
		{"pw", "on nopass ~* +@all", false},
		{"pw", "on nopass ~* +@read", false},
		{"pw", "on >other ~* +@all", true},
		{"pw", "off nopass", true},
		{"", "on nopass ~* +@read", true},
	} {
		inFile, err := resp.ReadACLFile(tempFile(t, "user app on >a\nuser default "+test.rules))
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		s := settings{Requirepass: test.password}
		users := s.keepPassword(inFile, slog.New(slog.NewTextHandler(&log, nil)))
		if users.Get("app") == nil || (users.Get("default") != nil) != test.kept || (log.Len() == 0) != test.kept {
			t.Errorf("%+v: got %v, and the log %q", test, users.All(), log.String())
		}
	}
}
