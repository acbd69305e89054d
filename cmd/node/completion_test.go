package main

import (
	"slices"
	"strings"
	"testing"

	"holdfast/cmd/node/internal/cli"
)

func TestComplete(t *testing.T) {
	app := newParser(new(commands)).Model
	for line, want := range map[string]string{
		"stat":                        "status",
		"member ":                     "list remove handover",
		"member --user list h":        "handover",
		"member list --js":            "--json",
		"member remove --htt":         "--http",
		"member remove ":              "",
		"--bootstrap-":                "--bootstrap-expect --bootstrap-force",
		"--bootstrap-force --log-l":   "--log-level",
		"--unsafe":                    "",
		"agent --node":                "--nodes",
		"agent --join":                "",
		"--log-level ":                "debug info warn error",
		"--log-level=d":               "--log-level=debug",
		"--log-level =":               "debug info warn error",
		"--log-level = w":             "warn",
		"--log-level = warn --log-fo": "--log-format",
		"--protected-mode ":           "yes no",
		"--config ":                   "",
		"--nothing=":                  "",
		"completion ":                 "bash zsh fish",
	} {
		if got := cli.Complete(app, strings.Split(line, " ")); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
	if got := cli.Complete(app, nil); got != nil {
		t.Errorf("no words: got %q", got)
	}
}
