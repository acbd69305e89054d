package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
	"holdfast/test/kit/need"
)

// shellWithoutNodes is a shell in which a command that would run for long ends at once: a node or an agent cannot have its default
// address, and the nodes of local and drill refuse their flags.
func shellWithoutNodes(t *testing.T) shell { return newShell(t).with("HOLDFAST_FLAGS=--no-such-flag") }

// A line that the parser refuses takes a process only in the long part.
func TestEveryCommandWithoutArgumentsNoRace(t *testing.T) {
	t.Parallel()
	s := shellWithoutNodes(t)
	parser := newParser(new(commands))
	for _, command := range allCommands(parser.Model.Node) {
		line := strings.Fields(command.Path())
		_, err := cli.Parse(parser, line)
		message := fmt.Sprint(err)
		if err == nil || need.IsLong {
			message = s.run(t, line...).stderr
		}
		if internalError.MatchString(message) {
			t.Errorf("%s: %s", command.FullPath(), message)
		}
		for _, verb := range command.Children {
			if command.DefaultCmd == nil && !strings.Contains(message, " "+verb.Name) {
				t.Errorf("%s does not list its verb %s: %s", command.FullPath(), verb.Name, message)
			}
		}
	}
}

func TestEveryMistypedCommandIsSuggested(t *testing.T) {
	c := new(commands)
	parser := newParser(c)
	want := func(command *kong.Node, args ...string) {
		t.Helper()
		_, advice, _ := strings.Cut(fmt.Sprint(parseWith(parser, c, args)), "did you mean ")
		if !strings.Contains(advice, command.FullPath()) {
			t.Errorf("%q: got %q, want %s", args, advice, command.FullPath())
		}
	}
	for _, command := range allCommands(parser.Model.Node)[1:] {
		name, parent := command.Name, strings.Fields(command.Parent.Path())
		for _, typo := range []string{name[1:], name[:1] + name, name[1:2] + name[:1] + name[2:], strings.ToUpper(name)} {
			want(command, append(parent, typo)...)
		}
		isAlsoFirstWord := slices.ContainsFunc(parser.Model.Children, func(first *kong.Node) bool { return first.Name == name })
		if !isAlsoFirstWord {
			want(command, name)
		}
	}
}

// malformedLines returns command lines with one fault each. No value is an address, so no command reaches another server with it.
func malformedLines(command *kong.Node, flags []*kong.Flag) (lines [][]string) {
	const garbage = "[%:\x01"
	path, whole := strings.Fields(command.Path()), shortestLine(command)
	lines = append(lines, append(path, garbage), slices.Concat(path, []string{""}))
	for _, extra := range [][]string{{garbage, garbage}, {"--" + garbage}, {"-"}, {"-z"}} {
		lines = append(lines, slices.Concat(whole, extra))
	}
	for _, flag := range flags {
		values := []string{"", "=", "=" + garbage}
		if flag.Target.CanInt() || flag.Target.CanUint() {
			values = append(values, "=0", "=-1", "=9223372036854775807")
		}
		for _, value := range values {
			lines = append(lines, slices.Concat(whole, []string{"--" + flag.Name + value}))
		}
	}
	return lines
}

// The lines that the parser accepts take a process each, so make test runs only a sample of them. It tries a flag that
// several commands share in the first one.
func TestEveryCommandWithMalformedArgumentsNoRace(t *testing.T) {
	t.Parallel()
	s := shellWithoutNodes(t)
	c := new(commands)
	parser := newParser(c)
	tried := map[string]bool{}
	skips := func(flag *kong.Flag) bool {
		isRepeated := tried[flag.Name]
		tried[flag.Name] = true
		return flag.Name == "help" || isRepeated && !need.IsLong // --help would end this process
	}
	var accepted [][]string
	for _, command := range parser.Model.Leaves(false) {
		for _, line := range malformedLines(command, slices.DeleteFunc(cli.VisibleFlags(command), skips)) {
			_, err := cli.Parse(parser, line)
			if err == nil {
				accepted = append(accepted, line)
			} else if internalError.MatchString(err.Error()) || !strings.HasSuffix(err.Error(), " --help)") {
				t.Errorf("%q: %v", line, err)
			}
		}
	}
	for lines := range slices.Chunk(accepted, need.Count(25, 1)) {
		s.run(t, lines[0]...)
	}
}
