package main

import (
	"cmp"
	"fmt"
	"iter"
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

const connectionFlags = "the [connection flags](#connection-flags)"

// flagsPage describes each flag once. A later command with the same flag refers to that place.
type flagsPage struct {
	strings.Builder
	places     map[string]string // links, by the row of a flag
	connecting int               // the number of connection flags
}

func TestFlagsPage(t *testing.T) {
	commands := newParser(new(commands)).Model.Children
	p := &flagsPage{places: map[string]string{}}
	p.WriteString("### Connection flags\n")
	status := commands[slices.IndexFunc(commands, func(c *kong.Node) bool { return c.Name == "status" })]
	connects := regexp.MustCompile(`^(config|nodes|user|password|tls)`)
	p.writeTable(connectionFlags, slices.DeleteFunc(ownFlags(status), func(f *kong.Flag) bool { return !connects.MatchString(f.Name) }))
	p.connecting = len(p.places)

	// The node's flags come first, since many tools borrow from them.
	serve := slices.IndexFunc(commands, func(c *kong.Node) bool { return c.Name == "serve" })
	commands = slices.Concat(commands[serve:serve+1], commands[:serve], commands[serve+1:])
	var links []string
	for _, command := range commands {
		links = append(links, linkTo(command))
	}
	fmt.Fprintf(p, "\n## Commands\n\n%s\n", strings.Join(links, " · "))
	for _, command := range commands {
		p.writeCommand(command)
	}
	golden.Reference(t, "flags.md", p.String())
}

func linkTo(command *kong.Node) string {
	return fmt.Sprintf("[`%s`](#%s)", command.Path(), strings.ReplaceAll(command.FullPath(), " ", "-"))
}

// ownFlags leaves out those that a command has from its parent.
func ownFlags(command *kong.Node) []*kong.Flag {
	return slices.DeleteFunc(slices.Clone(command.Flags), func(f *kong.Flag) bool { return f.Hidden })
}

// writeCommand describes a command, and then its subcommands. One table suffices if none of those has flags or details.
func (p *flagsPage) writeCommand(command *kong.Node) {
	fmt.Fprintf(p, "\n%s %s\n\n%s\n", strings.Repeat("#", 2+command.Depth()), command.FullPath(), markdown(command.Help))
	if command.Detail != "" {
		fmt.Fprintf(p, "\n%s\n", markdown(command.Detail))
	}
	writeArguments(&p.Builder, command)
	p.writeFlags(command)
	detailed := slices.ContainsFunc(command.Children, func(c *kong.Node) bool { return c.Detail != "" || len(c.Flags) > 0 })
	if len(command.Children) > 0 && !detailed {
		p.WriteString(golden.Header("Command", "Purpose"))
	}
	for _, child := range command.Children {
		if detailed {
			p.writeCommand(child)
		} else {
			p.WriteString(golden.Row("`"+strings.TrimSuffix(child.Summary(), " [flags]")+"`", markdown(child.Help)))
		}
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
func (p *flagsPage) writeFlags(command *kong.Node) {
	if command.Name == "serve" {
		for title, flags := range grouped(ownFlags(command), func(f *kong.Flag) string { return cmp.Or(f.Group, &kong.Group{Title: "Node"}).Title }) {
			fmt.Fprintf(p, "\n### %s\n", title)
			p.writeTable(linkTo(command), flags)
		}
		return
	}
	var references []string
	rest := ownFlags(command)
	if first := command.Parent.Children[0]; first != command && len(ownFlags(first)) > 0 && len(flagsBeyond(first, command)) == 0 {
		references, rest = []string{"those of " + linkTo(first)}, flagsBeyond(command, first)
	}
	for place, flags := range grouped(rest, func(f *kong.Flag) string { return p.places[flagRow(f)] }) {
		if place == "" {
			p.writeTable(linkTo(command), flags)
		} else {
			references = append(references, p.referTo(place, flags))
		}
	}
	if len(references) > 0 {
		fmt.Fprintf(p, "\nShared flags: %s.\n", strings.Join(references, "; "))
	}
}

// flagsBeyond returns the flags of command that other lacks, or describes differently.
func flagsBeyond(command, other *kong.Node) []*kong.Flag {
	return slices.DeleteFunc(ownFlags(command), func(f *kong.Flag) bool {
		return slices.ContainsFunc(other.Flags, func(g *kong.Flag) bool { return flagRow(f) == flagRow(g) })
	})
}

func (p *flagsPage) referTo(place string, flags []*kong.Flag) string {
	if place == connectionFlags && len(flags) == p.connecting {
		return place
	}
	var names []string
	for _, f := range flags {
		names = append(names, "`--"+f.Name+"`")
	}
	return strings.Join(names, ", ") + " (see " + place + ")"
}

func (p *flagsPage) writeTable(place string, flags []*kong.Flag) {
	p.WriteString(golden.Header("Flag, variable", "Meaning", "Default"))
	for _, f := range flags {
		p.WriteString(flagRow(f))
		p.places[flagRow(f)] = cmp.Or(p.places[flagRow(f)], place)
	}
}

// grouped yields the flags of each key, in the order in which the keys first occur.
func grouped(flags []*kong.Flag, key func(*kong.Flag) string) iter.Seq2[string, []*kong.Flag] {
	var keys []string
	groups := map[string][]*kong.Flag{}
	for _, f := range flags {
		if groups[key(f)] == nil {
			keys = append(keys, key(f))
		}
		groups[key(f)] = append(groups[key(f)], f)
	}
	return func(yield func(string, []*kong.Flag) bool) {
		for _, k := range keys {
			if !yield(k, groups[k]) {
				return
			}
		}
	}
}

func flagRow(f *kong.Flag) string {
	name := "`--" + f.Name + valueOf(f) + "`"
	for _, variable := range f.Envs {
		name += "<br>`" + variable + "`"
	}
	help, byDefault, _ := strings.Cut(f.Help, " Default: ")
	for _, alias := range f.Aliases {
		help += " Alias: --" + alias + "."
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
	case cli.IsText(f), strings.HasSuffix(f.Target.Type().String(), "string"):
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
