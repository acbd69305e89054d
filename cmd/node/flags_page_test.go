package main

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
	"holdfast/test/kit/golden"
)

const flagsPreface = `This page lists every command of the program with all its arguments and flags. 'holdfast help COMMAND' prints the same text.

Where a table names a variable below a flag, that environment variable sets the flag too. A flag overrides its variable, and the
variable overrides the file of '--config'. [Settings](settings.md) explains that file, and how sizes, durations and addresses are
written.
`

func TestFlagsPage(t *testing.T) {
	commands := newParser(new(commands)).Model.Children
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(flagsPreface, "'", "`"))
	b.WriteString(golden.Header("Command", "Purpose"))
	for _, command := range commands {
		b.WriteString(golden.Row(linkTo(command), markdown(command.Help)))
	}
	for _, command := range commands {
		writeCommand(&b, command)
	}
	golden.Reference(t, "flags.md", "Flags", b.String())
}

func linkTo(command *kong.Node) string {
	return fmt.Sprintf("[`%s`](#%s)", command.FullPath(), strings.ReplaceAll(command.FullPath(), " ", "-"))
}

// writeCommand describes a command, and then its subcommands. Each of those lists the flags of its parent too.
func writeCommand(b *strings.Builder, command *kong.Node) {
	fmt.Fprintf(b, "\n## %s\n\n%s\n", command.FullPath(), markdown(command.Help))
	if command.Detail != "" {
		fmt.Fprintf(b, "\n%s\n", markdown(command.Detail))
	}
	if len(command.Children) == 0 {
		writeArguments(b, command)
		writeFlags(b, command)
		return
	}
	b.WriteString(golden.Header("Command", "Purpose"))
	for _, child := range command.Children {
		b.WriteString(golden.Row(linkTo(child), markdown(child.Help)))
	}
	for _, child := range command.Children {
		writeCommand(b, child)
	}
}

func writeArguments(b *strings.Builder, command *kong.Node) {
	if len(command.Positional) > 0 {
		b.WriteString(golden.Header("Argument", "Meaning"))
	}
	for _, argument := range command.Positional {
		name := "`<" + argument.Name + ">`"
		if !argument.Required {
			name += ", optional"
		}
		b.WriteString(golden.Row(name, markdown(argument.Help)))
	}
}

// writeFlags gives each group of a node's flags a heading. The other commands have few enough for one table.
func writeFlags(b *strings.Builder, command *kong.Node) {
	var groups []string
	rows := map[string]string{}
	for _, f := range cli.VisibleFlags(command) {
		if f.Name == "help" {
			continue
		}
		group := ""
		if f.Group != nil && command.Name == "serve" {
			group = f.Group.Title
		}
		if !slices.Contains(groups, group) {
			groups = append(groups, group)
		}
		rows[group] += flagRow(f)
	}
	for _, group := range groups {
		if group != "" {
			fmt.Fprintf(b, "\n### %s\n", group)
		}
		b.WriteString(golden.Header("Flag, variable", "Meaning", "Default") + rows[group])
	}
}

func flagRow(f *kong.Flag) string {
	name := "`--" + f.Name + valueOf(f) + "`"
	for _, variable := range f.Envs {
		name += "<br>`" + variable + "`"
	}
	help, byDefault, _ := strings.Cut(f.Help, " Default: ")
	for _, alias := range f.Aliases {
		help += " Its earlier name --" + alias + " works too."
	}
	byDefault = strings.TrimSuffix(byDefault, ".")
	if f.Default != "" && (byDefault == "" || byDefault == f.Default) {
		return golden.Row(name, markdown(help), "`"+f.Default+"`")
	}
	return golden.Row(name, markdown(help), markdown(byDefault))
}

// valueOf returns what follows the name of a flag.
func valueOf(f *kong.Flag) string {
	switch {
	case f.IsBool():
		return ""
	case f.PlaceHolder != "":
		return "=" + f.PlaceHolder
	case f.Enum != "":
		return "=" + strings.Join(f.EnumSlice(), "|")
	case f.Target.Type() == reflect.TypeFor[time.Duration]():
		return "=DURATION"
	case f.Target.Type() == reflect.TypeFor[cli.Size]():
		return "=SIZE"
	case cli.IsText(f):
		return "=TEXT"
	}
	return "=N"
}

// literal matches a quoted command, a flag, a variable or a URL in a help text.
var literal = regexp.MustCompile(`"holdfast [a-z ]+"|--[a-z][a-z0-9-]*|\b(HOLDFAST|AWS)_[A-Z_]+|[a-z0-9+]+://([^ ]*[^ ,.])?`)

// markdown sets the literals of a help text as code. Its indented examples are code already.
func markdown(help string) string {
	lines := strings.Split(help, "\n")
	for i, line := range lines {
		if !strings.HasPrefix(line, "    ") {
			lines[i] = literal.ReplaceAllStringFunc(line, func(text string) string { return "`" + strings.Trim(text, `"`) + "`" })
		}
	}
	return strings.Join(lines, "\n")
}
