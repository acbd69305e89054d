package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
)

// parseAll reads a command line as main does.
func parseAll(t *testing.T, args ...string) (*commands, error) {
	t.Helper()
	c := new(commands)
	return c, parseWith(newParser(c, kong.Exit(func(int) { t.Error("the command line ended the process") })), c, args)
}

func parseWith(parser *kong.Kong, c *commands, args []string) error {
	ctx, err := cli.Parse(parser, args)
	if err != nil {
		return err
	}
	return resolve(ctx, c)
}

func parse(t *testing.T, args ...string) (settings, error) {
	t.Helper()
	c, err := parseAll(t, args...)
	c.Serve.localUsersPlace = cli.Place{} // it depends on where the values come from
	return c.Serve.settings, err
}

func tempFile(t *testing.T, contents string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "holdfast.conf")
	if err := os.WriteFile(file, []byte(contents), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// A flag comes before the environment, and that before the file.
func TestSettingsFromEverywhere(t *testing.T) {
	file := filepath.Join(t.TempDir(), "holdfast.conf")
	text := "# settings\nid from-file\ndir /from/file\ncommit-timeout 3s\nmax-bulk-bytes 2mb\njoin a,b\njoin c\nrequirepass \"two words\"\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOLDFAST_ID", "from-env")
	t.Setenv("HOLDFAST_DIR", "/from/env")
	s, err := parse(t, "--config", file, "--dir", "/from/flag")
	if err != nil {
		t.Fatal(err)
	}
	if s.Dir != "/from/flag" || s.ID != "from-env" || s.CommitTimeout != 3*time.Second || s.MaxBulkBytes != 2<<20 ||
		strings.Join(s.Join, ",") != "a,b,c" || s.Requirepass != "two words" {
		t.Errorf("got %+v", s)
	}
	c, r, err := s.configs()
	if err != nil {
		t.Fatal(err)
	}
	if c.Bus != "127.0.0.1:16379" || c.Join[2] != "c:16379" || c.BootstrapExpect != 3 || r.Port != 6379 {
		t.Errorf("got %+v and %+v", c, r)
	}
}

func TestSettingsRefused(t *testing.T) {
	for _, test := range []struct{ file, flag, want string }{
		{"nosuch 1", "", "line 1: unknown setting"},
		{"prefix sess:", "", "line 1: unknown setting"},
		{"\n# a\nmax_clients 1", "", "line 3: unknown setting; did you mean max-clients?"},
		{"HOLDFAST_DIR=/data", "", "did you mean dir?"},
		{"id=a", "", "line 1: id: no colon or equals sign"},
		{"max-clients: 500", "", "no colon"},
		{"requirepass = s3cret", "", "no colon or equals sign"},
		{"requirepass s3cret # rotate", "", "a comment needs a line of its own"},
		{`requirepass "s3cret" # rotate`, "--requirepass=x", "a comment needs a line of its own"},
		{"requirepass “s3cret”", "", "typographic quotes"},
		{"requirepass two words", "", "put a value with spaces in quotes"},
		{"requirepass ${PASSWORD}", "", "not expanded"},
		{"requirepass caf\xe9", "", "line 1: requirepass: the line is not UTF-8"},
		{"dir $HOME/data", "", "write the whole path"},
		{"max-clients many", "", "line 1: max-clients: want a whole number"},
		{"maxmemory-policy allkeys-lru", "", "use CONFIG SET maxmemory-policy"},
		{"id a", "--port=1", "unknown flag --port; for Redis's --port, use listen"},
		{"id a", "--requirpass=x", "unknown flag in argument 3; did you mean --requirepass?"},
		{"id a\nid b", "", "is there twice"},
		{`id "a`, "", "is not closed"},
		{"id a", "--max-bulk-bytes=lots", "want a size"},
		{"id a", "--commit-timeout=1ms", "commit-timeout"},
		{"id a", "--listen=nowhere", "listen"},
		{"id a", "--listen=:60000", "give --bus"},
		{"id a", "--join=a,b:port", "--join: address 2: want host:port"},
		{"id a", "--bootstrap-expect=3", "needs join"},
		{"id a", "--announce=db1", "want host:port"},
		{"id a", "--announce=0.0.0.0:6379", "that clients can dial"},
	} {
		file := filepath.Join(t.TempDir(), "holdfast.conf")
		if err := os.WriteFile(file, []byte(test.file), 0o600); err != nil {
			t.Fatal(err)
		}
		args := []string{"--config", file}
		if test.flag != "" {
			args = append(args, test.flag)
		}
		s, err := parse(t, args...)
		if err == nil {
			_, _, err = s.configs()
		}
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q %s: got %v, want %q", test.file, test.flag, err, test.want)
		}
	}
}

// What only looks like a setting is told, whichever command is run.
func TestUnknownEnvironment(t *testing.T) {
	parser := newParser(&commands{})
	environment := []string{"HOME=/", "HOLDFAST_ID=a", "HOLDFAST_TO=redis://a", "HOLDFAST_BASE=7000", "HOLDFAST_DRY_RUN=true", "HOLDFAST_IDD=a"}
	if got := strings.Join(cli.UnknownEnvironment(parser.Model, environment), " "); got != "HOLDFAST_DRY_RUN HOLDFAST_IDD" {
		t.Errorf("got %s", got)
	}
}

// The help shows the default of each flag: by itself, unless the flag has a placeholder.
func TestHelpShowsDefaults(t *testing.T) {
	var check func(command *kong.Node)
	check = func(command *kong.Node) {
		for _, flag := range command.Flags {
			if flag.Default != "" && flag.PlaceHolder != "" && !strings.Contains(flag.Help, "Default: ") {
				t.Errorf("%s: the help of --%s does not show its default %s", command.Name, flag.Name, flag.Default)
			}
		}
		for _, sub := range command.Children {
			check(sub)
		}
	}
	check(newParser(&commands{}).Model.Node)
}

func TestVersionFlag(t *testing.T) {
	var out strings.Builder
	status := -1
	newParser(&commands{}, kong.Writers(&out, &out), kong.Exit(func(code int) { status = code })).Parse([]string{"--version"})
	if out.String() != "holdfast "+version+"\n" || status != 0 {
		t.Errorf("got %q and status %d", out.String(), status)
	}
}

// An old name works wherever the new one does, with the same precedence.
func TestOldNames(t *testing.T) {
	file := filepath.Join(t.TempDir(), "holdfast.conf")
	if err := os.WriteFile(file, []byte("publish file"), 0o600); err != nil {
		t.Fatal(err)
	}
	want := func(value string, args ...string) {
		t.Helper()
		if s, err := parse(t, append(args, "--config", file)...); err != nil || s.PublishedIP != value {
			t.Errorf("got %q, %v, want %q", s.PublishedIP, err, value)
		}
	}
	want("file")
	t.Setenv("HOLDFAST_PUBLISH", "old-variable")
	want("old-variable")
	t.Setenv("HOLDFAST_PUBLISHED_IP", "variable")
	want("variable")
	want("flag", "--publish=flag")
	want("flag", "--published-ip=flag")

	var c commands
	parser := newParser(&c)
	if _, err := parser.Parse([]string{"backup", "all.rdb", "--patience=7s"}); err != nil || c.Backup.Timeout.String() != "7s" {
		t.Errorf("--patience: got %v, %v", c.Backup.Timeout, err)
	}
	if unknown := cli.UnknownEnvironment(parser.Model, []string{"HOLDFAST_PUBLISH=::1"}); len(unknown) > 0 {
		t.Errorf("%v is reported as unknown", unknown)
	}
}
