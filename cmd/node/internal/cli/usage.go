package cli

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// WithHelpFlag turns the word help into --help where a command is expected, as in "holdfast help import".
func WithHelpFlag(app *kong.Application, args []string) []string {
	command := app.Node
	for i, word := range args {
		if command == nil || len(command.Children) == 0 {
			break
		}
		if word == "help" {
			return slices.Concat(args[:i], []string{"--help"}, args[i+1:])
		}
		command = childOf(command, word)
	}
	return args
}

// childOf returns nil if a command has no such subcommand.
func childOf(command *kong.Node, name string) *kong.Node {
	for _, child := range command.Children {
		if child.Name == name {
			return child
		}
	}
	return nil
}

func childNames(command *kong.Node) (names []string) {
	for _, child := range command.Children {
		if !child.Hidden {
			names = append(names, child.Name)
		}
	}
	return names
}

var (
	strayArgument = regexp.MustCompile(`(?s)^(unknown flag|unexpected argument) (.*?)(, did you mean .*)?$`)
	plainFlag     = regexp.MustCompile(`^--[a-z]+(-[a-z]+)*$`)
	mayBeSecret   = regexp.MustCompile(`(?i)pass|secret|auth|@`)
)

// UsageError says what is wrong with a command line that kong has refused, and where the help is. Kong quotes an argument that it
// did not expect, which is often the second half of an unquoted password, so this error gives its position instead.
func UsageError(err error, args []string, app *kong.Application) error {
	command := namedCommand(err, args, app)
	m := strayArgument.FindStringSubmatch(err.Error())
	switch {
	case m != nil && m[1] == "unknown flag":
		err = unknownFlag(command, args, m[2])
	case m != nil:
		err = unexpectedArgument(command, args, m[2])
	case strings.HasPrefix(err.Error(), "unexpected "):
		err = errors.New("unexpected argument")
	}
	return fmt.Errorf("%w (see %s --help)", err, command.FullPath())
}

// namedCommand returns the command that the arguments have named before an error. That is the program itself, not its default
// command, if they name none.
func namedCommand(err error, args []string, app *kong.Application) *kong.Node {
	refusal, ok := errors.AsType[*kong.ParseError](err)
	if !ok || refusal.Context == nil {
		return app.Node
	}
	command := refusal.Context.Selected()
	if command == nil || !slices.Contains(args, command.Name) {
		return app.Node
	}
	return command
}

func unknownFlag(command *kong.Node, args []string, word string) error {
	at := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, word) })
	advice := suggest(word, VisibleFlags(command), "--")
	runsNode := command.DefaultCmd != nil || command.Name == "serve"
	if counterpart := redisCounterpart(strings.TrimPrefix(word, "--")); counterpart != "" && runsNode {
		advice = "; for Redis's " + word + ", " + counterpart
	}
	if !plainFlag.MatchString(word) || slices.ContainsFunc(args[max(at-2, 0):at+1], mayBeSecret.MatchString) {
		return fmt.Errorf("unknown flag in argument %d%s", at+1, advice)
	}
	return fmt.Errorf("unknown flag %s%s", word, advice)
}

func unexpectedArgument(command *kong.Node, args []string, word string) error {
	const unquoted = "; a value with spaces needs quotes"
	position := slices.Index(args, word) + 1
	if len(command.Children) > 0 {
		advice := suggestName(word, childNames(command), "")
		hasValue := func(arg string) bool { return isFlag(arg) && arg != "--help" }
		if advice == "" && slices.ContainsFunc(args[:position], hasValue) {
			advice = unquoted
		}
		return fmt.Errorf("argument %d is no command of %s%s", position, command.FullPath(), advice)
	}
	takes := ""
	for _, argument := range command.Positional {
		takes += "<" + argument.Name + "> and "
	}
	advice := unquoted
	if flags := addressFlags(command); len(flags) > 0 && strings.ContainsAny(word, ":.,") {
		advice = "; an address goes into " + strings.Join(flags, " or ")
	}
	return fmt.Errorf("unexpected argument %d: %s takes only %sflags%s", position, command.FullPath(), takes, advice)
}

func isFlag(arg string) bool { return strings.HasPrefix(arg, "-") }

// addressFlags lists the flags that name the servers which a command connects to.
func addressFlags(command *kong.Node) (names []string) {
	for _, flag := range VisibleFlags(command) {
		takesServerURL := flag.Group == nil && strings.Contains(flag.PlaceHolder, "://")
		if flag.Name == "nodes" || takesServerURL {
			names = append(names, "--"+flag.Name)
		}
	}
	return names
}
