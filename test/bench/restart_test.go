//go:build long

package main

import (
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// Each part of --restart has its rows, with a ratio to the other build, and the snapshot also with one to Valkey.
func TestRestart(t *testing.T) {
	t.Parallel()
	suite.Installed(t, "valkey-9")
	binary, err := harness.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	o := options{restart: true, sessions: 500, rounds: 1, before: binary, dir: t.TempDir(), flags: []string{"--snapshot-bytes", "200000"}}
	if err := run(o, &out); err != nil {
		t.Fatal(err)
	}
	for row, want := range map[string]int{
		`(?m)^(present|before): .* then [1-9]\d* entries`:       6,
		`(?m)^restart, s +present \d.* before \d.* ratio \d`:    3,
		`(?m)^restart, s +present \d.* Valkey \d.* ratio \d`:    1,
		`(?m)^return, .*, s +present \d.* before \d.* ratio \d`: 3,
	} {
		if rows := regexp.MustCompile(row).FindAllString(out.String(), -1); len(rows) != want {
			t.Errorf("%d rows like %s, want %d:\n%s", len(rows), row, want, &out)
		}
	}
}

// --large has a row for each step, and restarts the cluster with all sessions.
func TestLarge(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	if err := run(options{large: true, sessions: 1000, rounds: 1, dir: t.TempDir()}, &out); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?s)\n +100 .*\n +1000 .*pause after SIGKILL.*restart of all.*: \d`).MatchString(out.String()) {
		t.Errorf("rows are missing:\n%s", &out)
	}
}
