package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"holdfast/cmd/node/internal/cli"
	"holdfast/resp/text/texttest"
)

// withLocalFile writes a settings file and its local file, and returns the path of the former.
func withLocalFile(t *testing.T, settings, local string) string {
	t.Helper()
	path := tempFile(t, settings)
	if err := os.WriteFile(path+cli.LocalSuffix, []byte(local), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLocalFileAddsToTheSettings(t *testing.T) {
	for name, data := range texttest.Forms("# the shop\nlocal-users 33\nLOCAL-USERS \"@5\"\nbackup-key-file none") {
		got, err := parse(t, "--config", withLocalFile(t, "local-users 7", string(data)))
		if err != nil || !slices.Equal(got.LocalUsers, []string{"7,33,@5"}) || got.BackupKeyFile != "none" {
			t.Errorf("%s: got %q and %q, %v", name, got.LocalUsers, got.BackupKeyFile, err)
		}
	}
}

func TestLocalFileTakesNothingThatARollbackWouldMiss(t *testing.T) {
	for _, test := range []struct{ settings, local, want string }{
		{"id a", "requirepass hush", "takes only local-users"},
		{"id a", "backup-key-file /etc/holdfast/backup.key", "takes only local-users"},
		{"id a", "hush", "takes only local-users"},
		{"id a", "local-users=33", "write NAME VALUE"},
		{"backup-key-file /etc/holdfast/backup.key", "backup-key-file none", "twice"},
	} {
		_, err := parse(t, "--config", withLocalFile(t, test.settings, test.local))
		if err == nil || !strings.Contains(err.Error(), test.want) || !strings.Contains(err.Error(), ".local line 1") || strings.Contains(err.Error(), "hush") {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

func TestLocalFileOfAnotherAccountIsRefused(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file away")
	}
	path := withLocalFile(t, "id a", "local-users all")
	if err := os.Chown(path+cli.LocalSuffix, 4242, 4242); err != nil {
		t.Fatal(err)
	}
	if _, err := parse(t, "--config", path); err == nil || !strings.Contains(err.Error(), "another account") {
		t.Errorf("got %v", err)
	}
}

func TestAdviceNamesTheSourceThatCounts(t *testing.T) {
	file := tempFile(t, "nodes a")
	for _, test := range []struct{ variables, args, want string }{
		{"", "--config " + file, `add the line "local-users php" to ` + file + ".local"},
		{"HOLDFAST_AGENT_CONFIG=" + file, "", `add the line "local-users php" to ` + file + ".local"},
		{"HOLDFAST_LOCAL_USERS=33", "--config " + file, "set HOLDFAST_LOCAL_USERS=33,php"},
		{"HOLDFAST_LOCAL_USERS=none", "", "set HOLDFAST_LOCAL_USERS=php"},
		{"HOLDFAST_NODES=a", "", "set HOLDFAST_LOCAL_USERS=php"},
		{"HOLDFAST_NODES=a RUNTIME_DIRECTORY=/run/holdfast-agent", "", `add the line "HOLDFAST_LOCAL_USERS=php" to /etc/holdfast/agent.env`},
		{"HOLDFAST_NODES=a", "--local-users 33", "add --local-users php"},
		{"", "--nodes a", "add --local-users php"},
	} {
		t.Run("", func(t *testing.T) {
			for variable := range strings.FieldsSeq(test.variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			ctx, err := newParser(new(commands)).Parse(strings.Fields("agent " + test.args))
			if err != nil {
				t.Fatal(err)
			}
			readings, err := cli.Read(ctx, func(string) {})
			if err != nil {
				t.Fatal(err)
			}
			if got := readings.PlaceOf(cli.LocalUsers).HowToAdd("php"); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
