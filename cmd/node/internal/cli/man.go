package cli

import (
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
)

const manEnd = `.SH FILES
.TP
.I /etc/holdfast
The settings, certificates and secrets of the services holdfast and holdfast\-agent.
.TP
.I /var/lib/holdfast
The node's data.
.TP
.I /usr/share/holdfast
The alert rules for Prometheus, and the dashboard for Grafana.
.SH "SEE ALSO"
The manual begins at /usr/share/doc/holdfast/README.md.
`

// ManPage returns the roff source of the man page holdfast(1), with the help of every subcommand.
func ManPage(app *kong.Application) string {
	var b strings.Builder
	b.WriteString(".TH HOLDFAST 1\n.nh\n.ad l\n.SH NAME\nholdfast \\- highly available, Redis\\-compatible store\n")
	b.WriteString(".SH SYNOPSIS\n.B holdfast\n.RI [ command ]\n.RI [ flags ]\n")
	b.WriteString(".SH DESCRIPTION\n" + manParagraphs(app.Help))
	b.WriteString(".SH COMMANDS\n")
	for _, command := range app.Children {
		writeManCommand(&b, command)
	}
	return b.String() + manEnd
}

// writeManCommand writes the man page section of a command, followed by those of its subcommands. Flags that
// subcommands share appear once, at their parent.
func writeManCommand(b *strings.Builder, command *kong.Node) {
	if command.Hidden {
		return
	}
	fmt.Fprintf(b, ".SS %s\n%s", roff(command.FullPath()), manParagraphs(command.Help+"\n\n"+command.Detail))
	item := func(name string, value *kong.Value) {
		fmt.Fprintf(b, ".TP\n\\fB%s\\fR\n%s\n", roff(name), roff(helpWithVariable(value)))
	}
	for _, argument := range command.Positional {
		item(argument.Summary(), argument)
	}
	for _, flag := range command.Flags {
		if !flag.Hidden {
			item(flag.String(), flag.Value)
		}
	}
	for _, child := range command.Children {
		writeManCommand(b, child)
	}
}

// manParagraphs converts a help text to roff paragraphs. Indented paragraphs are examples, and keep their line breaks.
func manParagraphs(help string) string {
	var paragraphs []string
	for paragraph := range strings.SplitSeq(strings.TrimSpace(help), "\n\n") {
		text := roff(paragraph) + "\n"
		if strings.HasPrefix(paragraph, " ") {
			text = ".nf\n" + text + ".fi\n"
		}
		paragraphs = append(paragraphs, text)
	}
	return strings.Join(paragraphs, ".PP\n")
}

var roffEscapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "~", `\(ti`, "\n", "\n\\&")

// roff escapes text for a man page, so that no line is taken for a roff request, and a command copied from the page
// still works in a shell.
func roff(text string) string { return `\&` + roffEscapes.Replace(text) }
