package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFormerReadings(t *testing.T) {
	secret := strings.Repeat("s", 22)
	for _, test := range []struct {
		line, variable string
		got            func(settings) string
		old, settled   string // "" for settled: refused
	}{
		{`requirepass 'a'`, "", passwords, "a|'a'", "a|"},
		{`requirepass "a\tb"`, "", passwords, "a\tb|a\\tb", "a\tb|"},
		{`requirepass a # b`, "", passwords, "a # b|", ""},
		{`requirepass it's`, "", passwords, "it's|", ""},
		{`requirepass a b`, "HOLDFAST_REQUIREPASS=c", passwords, "c|", ""},
		{"", "HOLDFAST_REQUIREPASS=a\n", passwords, "a|a\n", "a|"},
		{"", "HOLDFAST_REQUIREPASS=\r", passwords, "\r|", "|"},
		{"requirepass a", "HOLDFAST_REQUIREPASS=", passwords, "|", "a|"},
		{"secret '" + secret + "'", "", func(s settings) string { return s.upgrade.secret + "|" }, "'" + secret + "'|", "|"},
		{"secret " + secret, "HOLDFAST_SECRET=", func(s settings) string { return s.Secret + "|" }, "|", secret + "|"},
		{"secret-file 'node.json'", "", func(s settings) string { return s.SecretFile }, "'node.json'", "node.json"},
	} {
		t.Run(test.line, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for _, file := range []string{"node.json", "'node.json'"} {
				if err := os.WriteFile(file, nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if name, value, ok := strings.Cut(test.variable, "="); ok {
				t.Setenv(name, value)
			}
			args := []string{"--dir=.", "--config", tempFile(t, test.line)}
			s, err := parse(t, args...)
			if err != nil || test.got(s) != test.old || len(s.upgrade.differing) != 1 || s.upgrade.settle(".") != nil || exists(settledFile) {
				t.Fatalf("on old data: got %q, %+v, %v, want %q", test.got(s), s.upgrade, err, test.old)
			}
			if err := (upgrade{}).settle("."); err != nil {
				t.Fatal(err)
			}
			if s, err = parse(t, args...); (err != nil) != (test.settled == "") || err == nil && test.got(s) != test.settled {
				t.Errorf("once settled: got %q, %v, want %q", test.got(s), err, test.settled)
			}
		})
	}
}

func passwords(s settings) string { return s.Requirepass + "|" + s.upgrade.password }

func TestFormerDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", "/home/a")
	file := tempFile(t, "dir ~/data")
	if err := os.MkdirAll("~/data", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"/home/a/data", "~/data"} { // without a node there, and then with one
		node, err := parse(t, "--config", file)
		c, recoverErr := parseAll(t, "recover", "--config", file)
		if err != nil || recoverErr != nil || node.Dir != want || c.Recover.Dir != want {
			t.Errorf("got %q, %v, and for recover %q, %v, want %q", node.Dir, err, c.Recover.Dir, recoverErr, want)
		}
		if err := os.WriteFile(filepath.Join("~/data", "node.json"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
