package main

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
)

// said returns all that a command prints or logs about its settings before it opens a socket: its errors and warnings, and the
// values that it goes on to log.
func said(parser *kong.Kong, c *commands, args []string) string {
	if err := parseWith(parser, c, args); err != nil {
		return err.Error()
	}
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	switch args[0] {
	case "serve":
		s := c.Serve
		_, _, err := s.configs()
		_, credentialsErr := s.Load(log)
		_, tlsErr := s.certificates(log)
		_, aclErr := s.firstUsers(log)
		warnOfPassword(log, s.Requirepass, "", "")
		if s.Requirepass, s.Secret, s.SecretFile, s.LogStore, s.PublishedIP = "", "", "", "", ""; err == nil {
			fmt.Fprint(&out, s)
		}
		fmt.Fprint(&out, err, credentialsErr, tlsErr, aclErr)
	case "agent":
		upstream, _, err := c.Agent.configs(log)
		fmt.Fprint(&out, err, upstream.Nodes, c.Agent.Listen, c.Agent.UnixSocket, c.Agent.ClientTLS)
	case "import", "backup":
		fmt.Fprint(&out, c.Import.FileStore.Dir, c.Import.MongoDump.File, c.Import.RDB.File, c.Backup.File, c.Backup.ClientTLS)
	case "recover":
		fmt.Fprint(&out, c.Recover.Dir, c.Recover.Join, c.Recover.Ignore, c.Recover.PeerCert, c.Recover.PeerKey)
	}
	return out.String()
}

// Each setting of each command gets a password from each source, in the ways that people misplace one.
func TestNoPasswordInAnyMessage(t *testing.T) {
	t.Chdir(t.TempDir())
	c := new(commands)
	parser := newParser(c)
	check := func(args ...string) {
		t.Helper()
		if out := said(parser, c, args); strings.Contains(strings.ToLower(out), "hunter") {
			t.Errorf("%q: %s", args, out)
		}
	}
	checkFile := func(contents string) {
		t.Helper()
		if err := os.WriteFile("conf", []byte(contents), 0o600); err != nil {
			t.Fatal(err)
		}
		check("serve", "--config=conf")
	}
	var walk func(command *kong.Node)
	walk = func(command *kong.Node) {
		for _, sub := range command.Children {
			walk(sub)
		}
		base := strings.Fields(command.Path())
		if len(command.Children) > 0 {
			return
		}
		check(append(base, "redis://:hunter2@h")...)
		for range command.Positional {
			base = append(base, os.Args[0])
		}
		for _, flag := range command.Flags {
			values := []string{"redis://u:hunter2@h:1", "1 requirepass hunter2"}
			if !cli.IsText(flag) && !flag.IsSlice() || cli.IsCredential(flag) || slices.Contains([]string{"password-file", "secret-file", "published-ip", "listen"}, flag.Name) {
				values = append(values, "hunter2") // elsewhere that is a valid name
			}
			for _, value := range values {
				check(slices.Concat(base, []string{"--" + flag.Name + "=" + value})...)
			}
			for _, name := range flag.Envs {
				t.Setenv(name, values[len(values)-1])
				check(base...)
				os.Unsetenv(name)
			}
			if command.Name == "serve" {
				checkFile(flag.Name + " " + values[len(values)-1])
			}
			if name := "--" + flag.Name; cli.IsCredential(flag) {
				for _, args := range [][]string{{name, "my", "hunter2"}, {name, "-hunter2"}, {name, "--hunter"}, {name, "my", "--hunter"}, {name + " hunter2"},
					{name + ":hunter2"}, {name + "hunter"}, {name + "x=hunter2"}, {name[2:] + "=hunter2"}, {name[1:] + "=hunter2"}, {name, "=", "hunter2"}} {
					check(slices.Concat(base, args)...)
				}
			}
		}
	}
	walk(parser.Model.Node)
	for _, contents := range []string{"hunter", "hunter2 a", "requirepass=hunter2", "requirepass:hunter2", "requirepasshunter", `requirepass"hunter2"`,
		"requirepass\nhunter2", `requirepass "hunter2`, "requirepass a hunter2", "requirpass hunter2", "masterauth hunter2", "user a on >hunter2",
		"requirepass hunter2\nrequirepass hunter2", `{"requirepass": "hunter2"}`, "requirepass " + strings.Repeat("hunter2", 99)} {
		checkFile(contents)
	}
	check("agent", "--nodes=a,:hunter2@b")
	check("agent", "--nodes=a:hunter2")
	if names := cli.UnknownEnvironment(parser.Model, []string{"HOLDFAST_REQUIREPASS hunter2=", "HOLDFAST_SECREThunter="}); len(names) != 2 ||
		strings.Contains(fmt.Sprint(names), "hunter") {
		t.Errorf("unknown variables: %q", names)
	}
}
