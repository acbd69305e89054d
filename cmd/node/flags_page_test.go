package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"holdfast/test/kit/golden"
)

func TestFlagsPage(t *testing.T) {
	var b strings.Builder
	b.WriteString("[Settings](settings.md) has the precedence of flags, variables and the `--config` file, and the syntax of values.\n")
	described := map[string]string{}
	for _, command := range newParser(new(commands)).Model.Children {
		writeCommand(&b, command, described)
	}
	golden.Reference(t, "flags.md", "Flags", b.String())
}

// writeCommand describes a subcommand with its own flags, and then the subcommands below it. described has the subcommand
// under which each row first appeared; later ones link to it.
func writeCommand(b *strings.Builder, command *kong.Node, described map[string]string) {
	if command.Hidden {
		return
	}
	if len(command.Children) == 0 || len(command.Flags) > 0 { // otherwise it only groups its subcommands
		fmt.Fprintf(b, "\n## holdfast %s\n\n%s\n", command.Path(), command.Help)
	}
	for _, argument := range command.Positional {
		fmt.Fprintf(b, "\n`<%s>`: %s\n", argument.Name, argument.Help)
	}
	var groups, shared []string
	rows := map[string]string{}
	for _, f := range command.Flags {
		if f.Hidden {
			continue
		}
		if first := described[flagRow(f)]; first != "" {
			shared = append(shared, fmt.Sprintf("[`--%s`](#holdfast-%s)", f.Name, strings.ReplaceAll(first, " ", "-")))
			continue
		}
		described[flagRow(f)] = command.Path()
		group := ""
		if f.Group != nil {
			group = f.Group.Title
		}
		if rows[group] == "" {
			groups = append(groups, group)
		}
		rows[group] += flagRow(f)
	}
	if shared != nil {
		fmt.Fprintf(b, "\nDescribed above: %s.\n", strings.Join(shared, ", "))
	}
	for _, group := range groups {
		if group != "" {
			fmt.Fprintf(b, "\n### %s\n", group)
		}
		b.WriteString(golden.Header("Flag, variable", "Meaning") + rows[group])
	}
	for _, child := range command.Children {
		writeCommand(b, child, described)
	}
}

func flagRow(f *kong.Flag) string {
	name, help := "`--"+f.Name, f.Help
	if f.PlaceHolder != "" {
		name += "=" + f.PlaceHolder
	}
	name += "`"
	for _, variable := range f.Envs {
		name += "<br>`" + variable + "`"
	}
	if f.Default != "" && !strings.Contains(help, "Default") {
		help += " Default: " + f.Default + "."
	}
	return golden.Row(name, help)
}
