package main

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
)

// reachesNoCluster lists the commands, with their subcommands, that do without cli.ClusterFlags. Any other has to embed it.
var reachesNoCluster = []string{"serve", "check", "recover", "backups list", "backups verify", "backups keygen", "version", "template", "completion", "local", "init", "install"}

// forEachCommand passes a function that parses a command with some flags, and with whatever it requires.
func forEachCommand(t *testing.T, test func(t *testing.T, command *kong.Node, parse func(flags ...string))) {
	c := new(commands)
	parser := newParser(c)
	for _, command := range parser.Model.Leaves(true) {
		t.Run(command.Path(), func(t *testing.T) {
			test(t, command, func(flags ...string) {
				t.Helper()
				if err := parseWith(parser, c, append(shortestLine(command), flags...)); err != nil {
					t.Fatalf("%q: %v", flags, err)
				}
			})
		})
	}
}

func shortestLine(command *kong.Node) (words []string) {
	for n := command; n.Parent != nil; n = n.Parent {
		words = slices.Insert(words, 0, n.Name)
	}
	for _, argument := range command.Positional {
		switch {
		case !argument.Required:
		case argument.Enum != "":
			words = append(words, argument.EnumSlice()[0])
		case argument.Tag.Type == "existingdir":
			words = append(words, ".")
		default:
			words = append(words, "1")
		}
	}
	for _, flag := range command.Flags {
		if flag.Required {
			words = append(words, "--"+flag.Name+"=a")
		}
	}
	return words
}

func resolved(t *testing.T, command *kong.Node) string {
	t.Helper()
	for ; command != nil; command = command.Parent {
		if reach, ok := command.Target.Addr().Interface().(interface{ Resolve() (cli.Cluster, error) }); ok {
			c, err := reach.Resolve()
			return fmt.Sprintf("%v %s %s %v %v", c.Nodes, c.User, c.Password, c.TLS != nil, err)
		}
	}
	t.Fatal("the command does not embed cli.Reach")
	return ""
}

func TestEveryToolReachesAlike(t *testing.T) {
	file := tempFile(t, "nodes a,b:1\nuser u\npassword-file p\ntls yes\nlisten 127.0.0.1:1\nhttp 127.0.0.1:2")
	if err := os.WriteFile(filepath.Join(filepath.Dir(file), "p"), []byte("pw\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	forEachCommand(t, func(t *testing.T, command *kong.Node, parse func(...string)) {
		if slices.Contains(reachesNoCluster, command.Path()) || slices.Contains(reachesNoCluster, command.Parent.Name) {
			return
		}
		want := func(want string, flags ...string) {
			t.Helper()
			parse(flags...)
			if got := resolved(t, command); got != want {
				t.Errorf("%q: got %s, want %s", flags, got, want)
			}
		}
		const all = "[a:6379 b:1] u pw true <nil>"
		want(all, "--nodes", "a,b:1", "--user", "u", "--password", "pw", "--tls")
		want(all, "--config", file)
		want("[c:6379] u other false <nil>", "--config", file, "--nodes", "c", "--password", "other", "--tls", "no")
		variable := "HOLDFAST_AGENT_CONFIG"
		if command.Name != "agent" {
			variable = "HOLDFAST_CONFIG"
			want("[127.0.0.1:7]  pw false <nil>", "--config", tempFile(t, "id a\nlisten :7\nrequirepass pw"))
		}
		if command.Name == "drill" { // variables alone must not aim it at a deployed cluster
			return
		}
		t.Setenv(variable, file)
		want(all)
		t.Setenv(variable, "")
		for name, value := range map[string]string{"NODES": "a b:1", "USER": "u", "PASSWORD": "pw", "TLS": "on"} {
			t.Setenv("HOLDFAST_"+name, value)
		}
		want(all)
	})
}

func TestEveryCommandReadsValuesAlike(t *testing.T) {
	switches := map[string]string{"": "yes true", " yes": "yes true", "=1": "yes true", " Off": "no false"}
	durations := map[string]string{" 90": "1m30s", "=1d": "24h0m0s"}
	forEachCommand(t, func(t *testing.T, command *kong.Node, parse func(...string)) {
		for _, flag := range cli.VisibleFlags(command) {
			var forms map[string]string
			switch {
			case flag.Name == "help":
			case cli.IsSwitch(flag):
				forms = switches
			case flag.Target.Type() == reflect.TypeFor[time.Duration]():
				forms = durations
			}
			for form, want := range forms {
				parse(strings.Fields("--" + flag.Name + form)...)
				if got := fmt.Sprint(flag.Target); !slices.Contains(strings.Fields(want), got) {
					t.Errorf("--%s%s: got %s, want %s", flag.Name, form, got, want)
				}
			}
		}
	})
}

func TestSwitchLeavesWhatFollows(t *testing.T) {
	if c, err := parseAll(t, "may-stop", "--tls", "0"); err != nil || !c.MayStop.TLS || c.MayStop.ID != "0" {
		t.Errorf("got %+v, %v", c.MayStop, err)
	}
	if c, err := parseAll(t, "agent", "--nearest", "--user", "u"); err != nil || c.Agent.User != "u" {
		t.Errorf("got %+v, %v", c.Agent, err)
	}
}

// The image sets HOLDFAST_HTTP, and an agent's HOLDFAST_NODES must not turn may-stop to another node than it has asked so far.
func TestOwnAddressAgainstNodes(t *testing.T) {
	t.Setenv("HOLDFAST_HTTP", "https://d:1")
	t.Setenv("HOLDFAST_NODES", "a")
	client, node := " --config "+tempFile(t, "nodes b"), " --config "+tempFile(t, "id a")
	for flags, want := range map[string]string{
		"": "true <nil>", node: "true <nil>", client + " --http c:1": "true <nil>",
		client: "false <nil>", node + " --nodes c": "false <nil>",
		" --nodes c --http c:1": "false give --nodes or --http, not both",
	} {
		c, err := parseAll(t, strings.Fields("status"+flags)...)
		if got := fmt.Sprint(c.Status.Prefers("http")); got != want || err != nil {
			t.Errorf("%s: got %s, %v, want %s", flags, got, err, want)
		}
	}
}

func TestFilesOfNodesAreNotForOthers(t *testing.T) {
	if _, err := parseAll(t, "agent", "--config", tempFile(t, "nodes a\nrequirepass b")); !strings.Contains(fmt.Sprint(err), "only a node") {
		t.Errorf("got %v", err)
	}
	t.Setenv("HOLDFAST_CONFIG", tempFile(t, "half a line"))
	for _, line := range []string{"agent", "health a:1"} {
		if _, err := parseAll(t, strings.Fields(line)...); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}
