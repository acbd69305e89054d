package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// settings are those flags of a node that have former readings of their own.
type settings struct {
	Config      string `placeholder:"FILE"`
	Dir         string `placeholder:"DIR"`
	Requirepass string `placeholder:"PASSWORD"`
	BusCredentials
}

func parse(t *testing.T, args ...string) (settings, error) {
	t.Helper()
	var c struct {
		Serve settings `cmd:"" default:"withargs"`
	}
	ctx, err := NewParser(&c).Parse(args)
	if err != nil {
		t.Fatal(err)
	}
	readings, err := Read(ctx, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	c.Serve.Upgrade = readings.ApplyFormerRules()
	err = readings.Apply()
	return c.Serve, err
}

func tempFile(t *testing.T, contents string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "holdfast.conf")
	if err := os.WriteFile(file, []byte(contents), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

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
		{"secret '" + secret + "'", "", func(s settings) string { return s.Upgrade.secret + "|" }, "'" + secret + "'|", "|"},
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
			if err != nil || test.got(s) != test.old || len(s.Upgrade.differing) != 1 || s.Upgrade.Settle(".") != nil || exists(SettledFile) {
				t.Fatalf("on old data: got %q, %+v, %v, want %q", test.got(s), s.Upgrade, err, test.old)
			}
			if err := (Upgrade{}).Settle("."); err != nil {
				t.Fatal(err)
			}
			if s, err = parse(t, args...); (err != nil) != (test.settled == "") || err == nil && test.got(s) != test.settled {
				t.Errorf("once settled: got %q, %v, want %q", test.got(s), err, test.settled)
			}
		})
	}
}

func passwords(s settings) string { return s.Requirepass + "|" + s.Upgrade.Password }

// A directory that cannot be examined may hold a member's data.
func TestUnreadableDirectoryHoldsMember(t *testing.T) {
	dir := t.TempDir()
	if HoldsNode(dir) || HoldsNode(os.DevNull) {
		t.Error("an empty directory or a file holds a node")
	}
	if err := os.Symlink("node.json", filepath.Join(dir, "node.json")); err != nil { // a loop, which root cannot follow either
		t.Fatal(err)
	}
	if !HoldsMember(dir) {
		t.Error("the directory counts as empty")
	}
}
