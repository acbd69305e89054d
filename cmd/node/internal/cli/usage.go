package cli

import (
	"cmp"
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

// childOf returns the subcommand of command with this name, or nil.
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
	flagOfDefault = regexp.MustCompile(`^flag (\S+) applies to the default command .*, not "(.*)"$`)
	plainFlag     = regexp.MustCompile(`^--[a-z]+(-[a-z]+)*$`)
	mayBeSecret   = regexp.MustCompile(`(?i)pass|secret|auth|@`)
)

// Parse parses a command line. Its error says what is wrong, and names the --help to consult.
func Parse(parser *kong.Kong, args []string) (*kong.Context, error) {
	ctx, err := parser.Parse(args)
	switch {
	case err != nil:
		command := namedCommand(err, args, parser.Model)
		return nil, withHelp(command, usageError(err, command, args))
	case len(ctx.Selected().Children) > 0: // the subcommand is missing, which kong accepts if the parent has a Run method
		return nil, withHelp(ctx.Selected(), missingCommand(ctx.Selected()))
	}
	return ctx, nil
}

func withHelp(command *kong.Node, err error) error {
	return fmt.Errorf("%w (see %s --help)", err, command.FullPath())
}

// usageError rewords a parse error from kong. Kong quotes an unexpected argument, which is often the second half of an
// unquoted password, so the new error gives the argument's position instead.
func usageError(err error, command *kong.Node, args []string) error {
	text := err.Error()
	m := strayArgument.FindStringSubmatch(err.Error())
	switch {
	case m != nil && m[1] == "unknown flag":
		return unknownFlag(command, args, m[2])
	case m != nil && len(command.Children) > 0:
		return unknownCommand(command, args, m[2])
	case m != nil:
		return unexpectedArgument(command, args, m[2])
	case flagOfDefault.MatchString(text):
		return errors.New(flagOfDefault.ReplaceAllString(text, "write $1 after $2"))
	case strings.HasPrefix(text, "unexpected "):
		return errors.New("unexpected argument")
	case strings.HasPrefix(text, "expected ") && len(command.Children) > 0:
		return missingCommand(command)
	case strings.HasPrefix(text, "expected ") && len(command.Positional) > 0:
		return missingArgument(command.Positional[0])
	}
	return err
}

func missingCommand(parent *kong.Node) error {
	return fmt.Errorf("%s needs a command: %s", parent.Name, either(childNames(parent)))
}

func missingArgument(argument *kong.Value) error {
	meaning := cmp.Or(either(choices(argument, "")), strings.TrimSuffix(argument.Help, "."))
	return fmt.Errorf("missing argument %s: %s", argument.Summary(), meaning)
}

// namedCommand returns the subcommand that args had selected before the parse error err. If args name no subcommand, it
// returns the root command rather than the default subcommand.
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
	for _, later := range args[at+1:] {
		if child := childOf(command, later); child != nil && settingNamed(word[min(2, len(word)):], flagsOf(child)) != nil {
			advice = "; write it after " + child.Name
		}
	}
	if !plainFlag.MatchString(word) || slices.ContainsFunc(args[max(at-2, 0):at+1], mayBeSecret.MatchString) {
		return fmt.Errorf("unknown flag in argument %d%s", at+1, advice)
	}
	return fmt.Errorf("unknown flag %s%s", word, advice)
}

const (
	unquoted      = "; a value with spaces needs quotes"
	restoreAdvice = "; to restore a backup, start the nodes of a new cluster with --restore-from, " +
		"or add its keys to a running cluster with holdfast import backup"
)

func unknownCommand(parent *kong.Node, args []string, word string) error {
	position := slices.Index(args, word) + 1
	hasValue := func(arg string) bool { return isFlag(arg) && arg != "--help" }
	advice := didYouMean(nearestCommands(word, parent))
	switch {
	case word == "restore" && (parent.Parent == nil || parent.Name == "backups"):
		advice = restoreAdvice
	case advice != "":
	case slices.ContainsFunc(args[:position], hasValue):
		advice = unquoted
	default:
		advice = "; want " + either(childNames(parent))
	}
	return fmt.Errorf("unknown command in argument %d%s", position, advice)
}

func unexpectedArgument(command *kong.Node, args []string, word string) error {
	position := slices.Index(args, word) + 1
	var takes []string
	for _, argument := range command.Positional {
		takes = append(takes, "<"+argument.Name+">")
	}
	hasFlags := len(VisibleFlags(command)) > 1 // --help, which every command has, does not count
	if hasFlags {
		takes = append(takes, "flags")
	}
	if takes == nil {
		return fmt.Errorf("unexpected argument %d: %s takes none", position, command.FullPath())
	}
	advice := unquoted
	if flags := addressFlags(command); len(flags) > 0 && strings.ContainsAny(word, ":.,") {
		advice = "; an address goes into " + strings.Join(flags, " or ")
	}
	return fmt.Errorf("unexpected argument %d: %s takes only %s%s", position, command.FullPath(), strings.Join(takes, " and "), advice)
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
