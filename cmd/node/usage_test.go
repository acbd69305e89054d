package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
)

func TestUsageErrors(t *testing.T) {
	for line, want := range map[string]string{
		"stauts":                  "unknown command in argument 1; did you mean holdfast status? (see holdfast --help)",
		"up":                      "unknown command in argument 1; did you mean holdfast local up? (see",
		"list":                    "did you mean holdfast member list, holdfast backups list or holdfast sessions list?",
		"restore":                 "start the nodes of a new cluster with --restore-from",
		"backups restore":         "--restore-from",
		"sess":                    "did you mean holdfast sessions?",
		"--requirepass two words": "unknown command in argument 3; a value with spaces needs quotes (see holdfast --help)",
		"--help nonsense":         "unknown command in argument 2; want local, drill, ",
		"member add":              "unknown command in argument 2; want list, remove or handover (see holdfast member --help)",
		"member --http a":         "member needs a command: list, remove or handover (see holdfast member --help)",
		"--config a status":       "write --config after status",
		"--nodes a status":        "unknown flag --nodes; write it after status",
		"local up 1":              "unexpected argument 3: holdfast local up takes none",
		"local kill":              "missing argument <node>: Act on this node: 1, 2 or 3 (see",
		"template":                "missing argument <role>: node, agent or man (see",
		"completion sh":           "<shell>: want bash, zsh or fish (see",
		"status db1:8080":         "holdfast status takes only flags; an address goes into --nodes or --http (see holdfast status --help)",
		"backup my file":          "unexpected argument 3: holdfast backup takes only <file> and flags; a value with spaces needs quotes",
		"migrate check redis://a": "an address goes into --from or --nodes or --to",
		"agent a,b,c":             "an address goes into --nodes",
		"status --from a":         "unknown flag --from (see", // the flag of another command is no advice
		"status --port 1":         "unknown flag --port (see", // nor is the setting of a node
		"member list --htpp a":    "did you mean --http?",
	} {
		if _, err := parseAll(t, strings.Fields(line)...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestHelpIsOnlyACommand(t *testing.T) {
	app := newParser(new(commands)).Model
	for line, want := range map[string]string{
		"help":               "--help",
		"import help rdb":    "import --help rdb",
		"member remove help": "member remove help",
		"--id help":          "--id help",
	} {
		if got := strings.Join(cli.WithHelpFlag(app, strings.Fields(line)), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestCommandsAreGroupedByTask(t *testing.T) {
	var names []string
	for _, command := range newParser(new(commands)).Model.Children {
		names = append(names, command.Name)
		if command.Group == nil || commandGroups[command.Group.Key] == "" {
			t.Errorf("%s belongs to no task", command.Name)
		}
	}
	if first := strings.Join(names[:4], " "); first != "local drill init check" {
		t.Errorf("the help begins with %s", first)
	}
}

func TestToolsListOwnFlagsFirst(t *testing.T) {
	for _, command := range newParser(new(commands)).Model.Leaves(true) {
		flags := cli.VisibleFlags(command)
		if command.Name == "agent" || !slices.ContainsFunc(flags, func(f *kong.Flag) bool { return f.Name == "nodes" }) {
			continue
		}
		var help strings.Builder
		parser := newParser(new(commands), kong.Writers(&help, &help), kong.Exit(func(int) {}))
		parser.Parse(append(strings.Fields(command.FullPath())[1:], "--help"))
		_, connection, _ := strings.Cut(help.String(), "\nConnection flags:\n")
		listed := regexp.MustCompile(`(?m)^  --[a-z-]+`).FindAllString(connection, -1)
		if !slices.Contains(listed, "  --nodes") || len(listed) > 10 || strings.Contains(connection, "\n\n") {
			t.Errorf("the help of %s does not end with the connection flags:\n%s", command.FullPath(), &help)
		}
	}
}
